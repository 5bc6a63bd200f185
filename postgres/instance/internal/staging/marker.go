package staging

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// A name is no proof that the agent has made a directory: DATADIR.before-upgrade may be an
// operator's. So only a directory with a marker is deleted. The marker is written before the
// directory has any contents, and deleted last. The workspace has its own, workspaceMarker.

// markerSuffix names the marker. It is a short link, which needs no block on a full disk. It is
// beside its directory, so that neither a backup nor an operator's copy includes it.
const markerSuffix = ".made-by-tanist"

// mark records that the agent may delete the directory that it is about to put at path.
func mark(path string) error {
	if disk.Exists(path) {
		return fmt.Errorf("%s already exists", path)
	}
	return disk.Link("restore", path+markerSuffix)
}

func isMarked(path string) bool { return disk.Exists(path + markerSuffix) }

// unmark deletes the marker of a directory, if that is gone.
func unmark(path string) error {
	if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) || !isMarked(path) {
		return nil
	}
	folder := filepath.Dir(path)
	if err := disk.SyncFolder(folder); err != nil { // a crash must not bring back the directory alone
		return err
	}
	if err := os.Remove(path + markerSuffix); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return disk.SyncFolder(folder)
}

// removeStaleMarkers deletes the markers that have outlived their directories in a crash.
func (s *Stager) removeStaleMarkers() (err error) {
	base := s.base()
	entries, _ := os.ReadDir(filepath.Dir(base)) // the agent makes none where it cannot read
	for _, e := range entries {
		name, ok := strings.CutSuffix(e.Name(), markerSuffix)
		suffix, isOurs := strings.CutPrefix(name, filepath.Base(base))
		if ok && isOurs && slices.ContainsFunc(infixes, func(x string) bool { return strings.HasPrefix(suffix, x) }) {
			err = errors.Join(err, unmark(base+suffix))
		}
	}
	return err
}
