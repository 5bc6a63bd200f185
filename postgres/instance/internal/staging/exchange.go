package staging

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// exchange is the switch of a restore, of an upgrade, and of their rollbacks. It renames the data
// directory to aside, calls between if that is set, and renames source to the data directory. It
// continues wherever an earlier attempt was interrupted. s.renaming is held.
func (s *Stager) exchange(source, aside string, between func() error) error {
	own := s.base()
	if err := s.putAside(aside); err != nil {
		return err
	}
	if err := os.Remove(own); err != nil && !errors.Is(err, fs.ErrNotExist) { // it fails unless that is empty
		return err
	}
	if between != nil {
		if err := between(); err != nil {
			return err
		}
	}
	if err := moveDataDir(s.dirAt(source), s.Data, source, own); err != nil {
		return err
	}
	return unmark(source)
}

// makeRoomForClone puts the data directory aside, and leaves an empty one.
func (s *Stager) makeRoomForClone(aside string) error {
	// The command has not checked a member that was stopped. Its clone could write to the same
	// locations as the former data.
	if err := s.checkNoLinkedData(); err != nil && !disk.Exists(aside) {
		return fmt.Errorf("the data directory cannot be kept as a whole: %w (hint: move the contents of %s and of "+
			"that location elsewhere, and the member is cloned)", err, s.base())
	}
	if err := s.putAside(aside); err != nil {
		return err
	}
	if state, _ := s.Data.Condition(); state == postgres.DataDirEmpty { // else the marker is of new work
		if err := s.Data.RemoveMarker(); err != nil {
			return err
		}
	}
	return disk.MakeFolder(s.base())
}

// putAside renames the data directory, unless an earlier attempt has. If there is none, it creates
// an empty one, which tells the next attempt that this step is done.
func (s *Stager) putAside(aside string) error {
	own := s.base()
	if disk.Exists(aside) {
		return nil
	}
	if err := mark(aside); err != nil {
		return fmt.Errorf("keep the former data directory: %w", err)
	}
	if !disk.Exists(own) {
		return disk.MakeFolder(aside)
	}
	if err := moveDataDir(s.Data, s.dirAt(aside), own, aside); err != nil {
		return fmt.Errorf("keep the former data directory: %w (hint: move the contents of %s elsewhere, and the "+
			"member is cloned)", err, own)
	}
	return nil
}

// moveDataDir renames a data directory; the paths have links resolved. The marker of unfinished
// work is at the new place first, so that no crash leaves the directory without it.
func moveDataDir(from, to *datadir.Dir, fromPath, toPath string) error {
	if err := to.RemoveMarker(); err != nil {
		return err
	}
	// A hard link needs no space on a full disk, but the two may be on different file systems.
	if os.Link(from.MarkerPath(), to.MarkerPath()) != nil {
		if err := disk.Copy(from.MarkerPath(), to.MarkerPath(), 0o600); err != nil {
			return err
		}
	}
	if err := disk.SyncFolder(to.StateDir); err != nil {
		return err
	}
	if err := rename(fromPath, toPath); err != nil {
		return err
	}
	return from.RemoveMarker()
}

// checkNoLinkedData fails if a part of the data is outside of the data directory.
func (s *Stager) checkNoLinkedData() error {
	if wal := s.Data.LinkedWAL(); wal != "" {
		return fmt.Errorf("its pg_wal is a link to %s", wal)
	}
	if location := linkedTablespace(s.Data); location != "" {
		return fmt.Errorf("it has a tablespace in %s", location)
	}
	return nil
}

// checkRenamable fails if a switch could not put the data directory aside as a whole.
func (s *Stager) checkRenamable() error {
	own := s.base()
	if err := s.checkNoLinkedData(); err != nil {
		return err
	}
	if disk.IsMountPoint(own) {
		return fmt.Errorf("its data directory %s is a mount point, which cannot be renamed", own)
	}
	return disk.MakeWritable(filepath.Dir(own))
}
