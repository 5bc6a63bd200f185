package datadir

import (
	"path/filepath"

	"github.com/tanist-ha/tanist/internal/pg/binaries"
)

// The programs follow the data. A major upgrade, its rollback, and a clone therefore need no change
// of bin_dir, and no restart of the agent.

// Major is the version of the programs in use.
func (d *Dir) Major() int {
	if major := d.chosen.Load(); major != 0 {
		return int(major)
	}
	return d.Configured
}

// FollowData chooses the programs for the directory's PG_VERSION, if it has one.
func (d *Dir) FollowData() error {
	d.choosing.Lock() // a version that was read before a switch must not be chosen after it
	defer d.choosing.Unlock()
	if major := binaries.OfData(d.Path); major != 0 {
		return d.choose(major)
	}
	return nil
}

// UseVersion chooses the programs for data that are about to be copied.
func (d *Dir) UseVersion(major int) error {
	d.choosing.Lock()
	defer d.choosing.Unlock()
	return d.choose(major)
}

func (d *Dir) choose(major int) error {
	if major == d.Major() {
		return nil
	}
	folder, err := d.Programs.Find(major)
	if err != nil {
		return err
	}
	d.Programs.Use(folder)
	d.chosen.Store(int32(major))
	if !d.isOther {
		d.Log.Info("using the PostgreSQL binaries of another version", "version", major, "bin_dir", folder)
	}
	return nil
}

// At returns another data directory of this member. It chooses its programs by itself.
func (d *Dir) At(path string) *Dir {
	d.choosing.Lock()
	defer d.choosing.Unlock()
	return &Dir{
		Path: path, StateDir: filepath.Dir(path), Configured: d.Major(), Programs: d.Programs.Clone(), Log: d.Log,
		isOther: true,
	}
}
