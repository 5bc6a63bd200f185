package datadir

import (
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

func newDir(t *testing.T) *Dir {
	parent := t.TempDir()
	return &Dir{Path: parent + "/data", StateDir: parent, Configured: 15}
}

//evidence:c14
func TestHiddenDataIsNotEmpty(t *testing.T) {
	for name, want := range map[string]postgres.DataDir{
		".old/global/pg_control": postgres.DataDirForeign,
		".dump.sql":              postgres.DataDirForeign,
		".s.PGSQL.5432.lock":     postgres.DataDirEmpty,
		"lost+found/#12":         postgres.DataDirEmpty,
		".snapshot/daily/x":      postgres.DataDirEmpty,
	} {
		d := newDir(t)
		mustWrite(t, d.Path+"/.keep", "")
		mustWrite(t, d.Path+"/"+name, "x")
		entry, _, _ := strings.Cut(name, "/")
		got, problem := d.Condition()
		if got != want || got == postgres.DataDirForeign && !strings.Contains(problem, "it has "+entry+" (") {
			t.Errorf("with %s the directory is %s: %s", name, got, problem)
		}
		if got != postgres.DataDirEmpty {
			continue
		}
		err := errors.Join(d.WriteMarker(Marker{Work: postgres.TaskClone}), d.Empty())
		if stays := entry != name; err != nil || disk.SurelyExists(d.Path+"/"+name) != stays {
			t.Errorf("%s should stay when the directory is emptied: %v (%v)", name, stays, err)
		}
	}
}

// The marker of an interrupted rewind does not cover a folder that the remains were moved into.
//
//evidence:c14
func TestHiddenDataUnderMarker(t *testing.T) {
	d := newDir(t)
	mustWrite(t, d.Path+"/PG_VERSION", "15\n")
	if err := errors.Join(
		d.WriteMarker(Marker{Work: postgres.TaskRewind}),
		os.Chtimes(d.MarkerPath(), time.Time{}, time.Now().Add(-time.Minute)),
		os.Mkdir(d.Path+"/.old", 0o700),
		os.Rename(d.Path+"/PG_VERSION", d.Path+"/.old/PG_VERSION"),
	); err != nil {
		t.Fatal(err)
	}
	if got, problem := d.Condition(); got != postgres.DataDirForeign || !strings.Contains(problem, ".old") {
		t.Errorf("the directory is %s: %s", got, problem)
	}
	if err := d.Empty(); err == nil || !disk.SurelyExists(d.Path+"/.old/PG_VERSION") {
		t.Errorf("the old data were not kept (%v)", err)
	}
}

func TestHiddenFilesOfAFailedCloneAreDeleted(t *testing.T) {
	d := newDir(t)
	if err := d.WriteMarker(Marker{Work: postgres.TaskClone}); err != nil {
		t.Fatal(err)
	}
	mustWrite(t, d.Path+"/.download/base.tar", "x")
	if f, err := identify(d.Path + "/.download"); err != nil || f.Born == 0 {
		t.Skipf("the file system reports no creation times (%v)", err)
	}
	if err := errors.Join(os.Chtimes(d.MarkerPath(), time.Time{}, time.Now()), d.Empty()); err != nil {
		t.Fatal(err)
	}
	if got, problem := d.Condition(); got != postgres.DataDirEmpty {
		t.Errorf("the directory is %s: %s", got, problem)
	}
}
