package staging

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/instance/internal/layout"
)

// exchange is the switch of a restore, of an upgrade, and of their rollbacks. It renames the data
// directory to aside, calls between if that is set, and renames source to the data directory. It
// continues wherever an earlier attempt was interrupted. s.renaming is held.
func (s *Stager) exchange(source, aside string, between func() error) error {
	own := s.base()
	if _, err := layout.Parts(source); err != nil {
		return err
	}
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
	if err := moveDataDir(s.dirAt(source), s.Data, func() error { return layout.MoveIn(s.Data, source) }); err != nil {
		return err
	}
	return layout.Unmark(source)
}

// makeRoomForClone puts the data directory aside, and leaves an empty one.
func (s *Stager) makeRoomForClone(aside string) error {
	if saved, _ := s.Data.ReadLocal(); s.Data.LinkedWAL() != "" && s.Data.LinkedWAL() != saved.WAL {
		if err := s.Data.SaveLocal(nil); err != nil { // the clone puts its WAL there too
			return fmt.Errorf("record the location of pg_wal: %w", err)
		}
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
	if exists, err := disk.Lookup(aside); exists || err != nil {
		return err
	}
	if err := layout.Mark(aside); err != nil {
		return fmt.Errorf("keep the former data directory: %w", err)
	}
	if !disk.MayExist(own) {
		return disk.MakeFolder(aside)
	}
	err := moveDataDir(s.Data, s.dirAt(aside), func() error { return layout.MoveOut(s.Data, aside) })
	if err != nil && !disk.MayExist(aside) { // a move that has begun needs each directory where it is
		return fmt.Errorf("keep the former data directory: %w (hint: move the contents of %s and of its "+
			"tablespaces elsewhere, and the member is cloned)", err, own)
	}
	return err
}

// moveDataDir calls move. The marker of unfinished work is at the new place first, so that no crash
// leaves the directory without it.
func moveDataDir(from, to *datadir.Dir, move func() error) error {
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
	if err := move(); err != nil {
		return err
	}
	return from.RemoveMarker()
}

// ResumeMove completes a move of the directories that was interrupted. Until it has succeeded, an
// absent data directory does not mean that its WAL directory and tablespaces are free.
func (s *Stager) ResumeMove() error {
	s.renaming.Lock()
	defer s.renaming.Unlock()
	return layout.Resume(s.Data)
}
