package layout

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// A name is no proof that the agent has made a directory: DATADIR.before-upgrade may be an
// operator's. So only a directory with a marker is deleted. The marker is written before the
// directory has any contents, and deleted last.

// MarkerSuffix names the marker. It is a link, and a short one needs no block on a full disk. It is
// beside its directory, so that neither a backup nor an operator's copy includes it.
const MarkerSuffix = ".made-by-tanist"

// siblingOf precedes the location in the marker of a sibling. Without it the marker would lead into
// live data, and so would "rm -r LOCATION.*/".
const siblingOf = "sibling-of:"

// Mark records that the agent may delete the directory that it is about to put at path.
func Mark(path string) error { return mark(path, "restore") }

func mark(path, text string) error {
	if exists, err := disk.Lookup(path); err != nil {
		return err
	} else if exists {
		return fmt.Errorf("%s already exists", path)
	}
	return disk.Link(text, path+MarkerSuffix)
}

// IsMarked reports whether the agent has made the directory.
func IsMarked(path string) bool { return disk.SurelyExists(path + MarkerSuffix) }

// Unmark deletes the marker of a directory, if that is gone.
func Unmark(path string) error {
	if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) || !IsMarked(path) {
		return nil
	}
	folder := filepath.Dir(path)
	if err := disk.SyncFolder(folder); err != nil { // a crash must not bring back the directory alone
		return err
	}
	if err := os.Remove(path + MarkerSuffix); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return disk.SyncFolder(folder)
}

// makeSibling creates an empty sibling, unless an earlier attempt has.
func makeSibling(l Location, suffix string) error {
	path := l.Sibling(suffix)
	if IsMarked(path) {
		_ = unix.Rmdir(path) // mark reports one that is not empty
	}
	if err := mark(path, siblingOf+l.Path); err != nil {
		return err
	}
	return makeFolderLike(l.Path, path)
}

// makeFolderLike creates a directory with the mode of another, unless it exists. Unlike
// disk.MakeFolder it creates no parent, which may be on a volume that is not mounted.
func makeFolderLike(model, path string) error {
	info, err := os.Stat(model)
	if err != nil {
		return err
	}
	if err = os.Mkdir(path, 0o700); err == nil {
		err = os.Chmod(path, info.Mode().Perm())
	}
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return disk.SyncFolder(filepath.Dir(path))
}

// homeOf returns the location of which l is the sibling for the directory dataDir, if it is one.
func homeOf(own *datadir.Dir, dataDir string, l Location) (Location, bool) {
	text, _ := os.Readlink(l.Path + MarkerSuffix) // without a marker it is none
	home, ok := strings.CutPrefix(text, siblingOf)
	return Location{Link: l.Link, Path: home}, ok && strings.HasSuffix(l.Path, suffixOf(own, dataDir))
}

// suffixOf returns what a directory beside the member's, or its workspace, adds to that name.
func suffixOf(own *datadir.Dir, dataDir string) string {
	suffix, _, _ := strings.Cut(strings.TrimPrefix(dataDir, own.Base()), "/")
	return suffix
}
