package staging

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/instance/internal/layout"
	"github.com/tanist-ha/tanist/postgres/instance/internal/process"
)

// Directories beside the data directory, each followed by the ID of the operation that has made it.
const (
	preparedInfix   = ".restored-" // a complete copy that waits for the switch
	formerInfix     = ".before-"   // the data directory from before a restore or its rollback
	oldVersionInfix = ".old-"      // the one from before an upgrade or its rollback
)

var infixes = []string{preparedInfix, formerInfix, oldVersionInfix}

func (s *Stager) base() string { return s.Data.Base() }

func (s *Stager) preparedPath(id string) string { return s.base() + preparedInfix + id }
func (s *Stager) formerPath(id string) string   { return s.base() + formerInfix + id }
func (s *Stager) oldPath(id string) string      { return s.base() + oldVersionInfix + id }

// idsOf lists the IDs of the directories with that infix that the agent has made.
func (s *Stager) idsOf(infix string) (ids []string) {
	entries, _ := os.ReadDir(filepath.Dir(s.base())) // the agent makes none where it cannot read
	for _, e := range entries {
		id, ok := strings.CutPrefix(e.Name(), filepath.Base(s.base())+infix)
		if ok && e.IsDir() && layout.IsMarked(s.base()+infix+id) {
			ids = append(ids, id)
		}
	}
	return ids
}

// KeptKind says why the agent keeps a directory.
type KeptKind int

// The kinds.
const (
	KeptCopy       KeptKind = iota // the workspace of a restore, which may be in progress
	KeptPrepared                   // a restored copy that waits for the switch
	KeptFormer                     // the data from before a restore or its rollback
	KeptUpgrade                    // the workspace of an upgrade, which may be in progress
	KeptOldVersion                 // the data from before an upgrade or its rollback
)

// Kept is a set of data that the agent keeps beside the member's own.
type Kept struct {
	Kind KeptKind
	ID   string // of the operation; empty for a workspace
	// Paths has the directory beside the data directory, and then those on other volumes.
	Paths []string
}

// Kept lists every directory that restores and upgrades have made and not deleted.
func (u *Upgrades) Kept() (all []Kept) {
	s := u.Stager
	if w := s.workspace(); w.isOurs() {
		all = append(all, Kept{Kind: KeptCopy, Paths: s.withParts(w.path, w.data.Path)})
	}
	if path := filepath.Dir(u.Upgrader.NewPath()); (workspace{path: path}).isOurs() {
		all = append(all, Kept{Kind: KeptUpgrade, Paths: s.withParts(path, u.Upgrader.NewPath())})
	}
	for n, kind := range []KeptKind{KeptPrepared, KeptFormer, KeptOldVersion} {
		for _, id := range s.idsOf(infixes[n]) {
			path := s.base() + infixes[n] + id
			all = append(all, Kept{Kind: kind, ID: id, Paths: s.withParts(path, path)})
		}
	}
	return all
}

// withParts returns path, and what the data directory in it has on other volumes.
func (s *Stager) withParts(path, dataDir string) []string {
	return append([]string{path}, layout.Owned(s.Data, dataDir)...)
}

// removeKept deletes the directories with that infix and those IDs.
func (s *Stager) removeKept(infix string, ids ...string) error {
	for _, id := range ids {
		path := s.base() + infix + id
		s.Log.Info("deleting a data directory that is no longer needed", "path", path)
		if err := s.removeDataDir(s.dirAt(path)); err != nil {
			return err
		}
	}
	return nil
}

// removeDataDir deletes pg_control first, so that what an interruption leaves is never started,
// and no switch takes the directory while it is being deleted.
func (s *Stager) removeDataDir(d *datadir.Dir) error {
	if isServed(d) {
		return fmt.Errorf("a server is running on %s (hint: stop it)", d.Path)
	}
	s.renaming.Lock()
	err := layout.Resume(s.Data)
	if err == nil {
		err = disable(d)
	}
	s.renaming.Unlock()
	if err == nil {
		err = layout.RemoveParts(s.Data, d.Path)
	}
	if err == nil {
		err = cmp.Or(os.RemoveAll(d.Path), d.RemoveMarker(), layout.Unmark(d.Path))
	}
	if err != nil {
		return fmt.Errorf("delete %s: %w", d.Path, err)
	}
	return nil
}

func disable(d *datadir.Dir) error {
	if err := os.Remove(d.ControlPath()); errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	return disk.SyncFolder(filepath.Dir(d.ControlPath()))
}

// isServed reports whether an operator has started a server on a directory, or may have.
func isServed(d *datadir.Dir) bool {
	pids, err := process.New(process.Config{Data: d, Log: d.Log}).Orphans()
	return err != nil || len(pids) > 0
}

// removeStaleMarkers deletes the markers that have outlived their directories in a crash.
func (s *Stager) removeStaleMarkers() (err error) {
	base := s.base()
	entries, _ := os.ReadDir(filepath.Dir(base)) // the agent makes none where it cannot read
	for _, e := range entries {
		name, ok := strings.CutSuffix(e.Name(), layout.MarkerSuffix)
		suffix, isOurs := strings.CutPrefix(name, filepath.Base(base))
		if ok && isOurs && slices.ContainsFunc(infixes, func(x string) bool { return strings.HasPrefix(suffix, x) }) {
			err = errors.Join(err, layout.Unmark(base+suffix))
		}
	}
	return err
}
