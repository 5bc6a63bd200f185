package datadir

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// PlaceWAL moves the pg_wal of an unfinished clone into a directory that is empty or missing. The
// marker records that first, so that the next attempt can empty it after an interruption.
func (d *Dir) PlaceWAL(folder string) error {
	m, err := d.ReadMarker()
	if err != nil || m == nil {
		return errors.Join(err, d.CheckMarkerMatches())
	}
	if err := os.MkdirAll(folder, d.FolderMode()); err != nil {
		return fmt.Errorf("create the WAL directory: %w", err)
	}
	m.recordWAL(folder)
	if err := d.WriteMarker(*m); err != nil {
		return err
	}
	return d.MoveWAL(d.Under("pg_wal"), folder)
}

// MoveWAL moves the contents of wal into an empty folder, and replaces wal with a link to that.
// They get the modes of this data directory.
func (d *Dir) MoveWAL(wal, folder string) error {
	entries, err := os.ReadDir(wal)
	if errors.Is(err, fs.ErrNotExist) { // a backup tool may leave it out
		err = nil
	}
	for _, e := range entries {
		to, mode := filepath.Join(folder, e.Name()), d.FileMode()
		if e.IsDir() {
			mode = d.FolderMode()
		}
		err = cmp.Or(err, disk.Move(filepath.Join(wal, e.Name()), to), os.Chmod(to, mode)) // a copy is private
	}
	if err = cmp.Or(err, disk.SyncFolder(folder)); err != nil {
		return fmt.Errorf("move the WAL to %s: %w", folder, err)
	}
	_ = os.Remove(wal) // Link reports what is still there
	return disk.Link(folder, wal)
}
