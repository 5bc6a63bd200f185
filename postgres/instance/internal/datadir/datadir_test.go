package datadir

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/instance/internal/program"
)

func TestRemoveCreatedKeepsReplacedFolder(t *testing.T) {
	dir := t.TempDir()
	d := &Dir{Path: dir + "/data", StateDir: dir, Configured: 15}
	made := dir + "/space/PG_15_1"
	mustWrite(t, made+"/file", "x")
	f, err := identify(made)
	if err != nil || f.Inode == 0 {
		t.Fatalf("%+v, %v", f, err)
	}
	f.Born-- // another folder is there by now
	if err := d.WriteMarker(Marker{Work: postgres.TaskClone, Made: []fileIdentity{f}}); err != nil {
		t.Fatal(err)
	}
	if err := d.RemoveCreated(); err != nil || !disk.SurelyExists(made) {
		t.Errorf("what is in the place of our folder was deleted (%v)", err)
	}
}

// TestBackupLabels distinguishes a copy from a primary that crashed during an exclusive backup (up
// to PostgreSQL 14). That primary is complete, and may hold the only copy of its last rows.
func TestBackupLabels(t *testing.T) {
	d := &Dir{Path: t.TempDir()}
	label := func(method string) string {
		return "START WAL LOCATION: 0/2000028 (file 000000010000000000000002)\nCHECKPOINT LOCATION: 0/2000060\n" +
			"BACKUP METHOD: " + method + "\nBACKUP FROM: primary\n"
	}
	for _, tt := range []struct {
		name, label string
		control     postgres.Control
		want        bool
	}{
		{"none", "", postgres.Control{}, false},
		{"base backup", label("streamed"), postgres.Control{}, true},
		{"pg_rewind", label("pg_rewind"), postgres.Control{}, true},
		{"exclusive backup", label("pg_start_backup"), postgres.Control{}, false},
		{"base backup, started", "", postgres.Control{BackupStart: 1, BackupEndRequired: true}, true},
		{"pg_rewind, or a backup of a standby, started", "", postgres.Control{BackupStart: 1, BackupEnd: 2}, true},
		{"exclusive backup, crashed again while it recovered", "", postgres.Control{BackupStart: 1}, false},
	} {
		mustWrite(t, filepath.Join(d.Path, "backup_label"), tt.label)
		if tt.label == "" {
			if err := os.Remove(filepath.Join(d.Path, "backup_label")); err != nil {
				t.Fatal(err)
			}
		}
		if got, err := d.NeverConsistent(&tt.control); err != nil || got != tt.want {
			t.Errorf("%s: never consistent %v (%v), want %v", tt.name, got, err, tt.want)
		}
	}
}

func mustWrite(t *testing.T, path, content string) {
	t.Helper()
	err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(content), 0o600))
	if err != nil {
		t.Fatal(err)
	}
}

// The agent must not delete data that replaced its interrupted work.
func TestForeignDataUnderMarker(t *testing.T) {
	cluster := func(t *testing.T, dir string) {
		mustWrite(t, dir+"/PG_VERSION", "15\n")
		mustWrite(t, dir+"/global/pg_control", "x")
	}
	empty := func(t *testing.T, d *Dir) {
		if err := errors.Join(os.RemoveAll(d.Path), os.Mkdir(d.Path, 0o700)); err != nil {
			t.Fatal(err)
		}
	}
	mark := func(t *testing.T, d *Dir, work postgres.TaskKind) {
		if err := d.WriteMarker(Marker{Work: work}); err != nil {
			t.Fatal(err)
		}
	}
	later := func(t *testing.T, d *Dir) { // the agent has been dead for a while
		if err := os.Chtimes(d.MarkerPath(), time.Time{}, time.Now().Add(-time.Second)); err != nil {
			t.Fatal(err)
		}
	}
	old := func(t *testing.T, d *Dir, work postgres.TaskKind) {
		mustWrite(t, d.MarkerPath(), `{"work":"`+string(work)+`","whole":false}`)
	}
	for name, c := range map[string]struct {
		make func(t *testing.T, d *Dir)
		want postgres.DataDir
	}{
		"a backup restored by hand after a bootstrap": {func(t *testing.T, d *Dir) {
			cluster(t, d.Path)
			mark(t, d, postgres.TaskBootstrap)
			later(t, d)
			empty(t, d)
			cluster(t, d.Path)
		}, postgres.DataDirForeign},
		"the same, and the bootstrap had made nothing yet": {func(t *testing.T, d *Dir) {
			mark(t, d, postgres.TaskBootstrap)
			later(t, d)
			cluster(t, d.Path)
		}, postgres.DataDirForeign},
		"a volume mounted over an empty folder": {func(t *testing.T, d *Dir) {
			cluster(t, d.Path+".volume")
			time.Sleep(1100 * time.Millisecond) // it is older than the work
			empty(t, d)
			mark(t, d, postgres.TaskClone)
			if err := errors.Join(
				os.Remove(d.Path),
				os.Remove(d.Path+".volume/PG_VERSION"),
				os.Rename(d.Path+".volume", d.Path),
			); err != nil {
				t.Fatal(err)
			}
		}, postgres.DataDirForeign},
		"half a clone": {func(t *testing.T, d *Dir) {
			empty(t, d)
			mark(t, d, postgres.TaskClone)
			stop, err := d.TrackCreated(nil)
			if err != nil {
				t.Fatal(err)
			}
			empty(t, d) // a restore command may do this
			cluster(t, d.Path)
			stop()
		}, postgres.DataDirUnfinished},
		"half a clone, killed before its beginning was noted": {func(t *testing.T, d *Dir) {
			cluster(t, d.Path) // an older one
			mark(t, d, postgres.TaskClone)
			empty(t, d)
			stop, err := d.TrackCreated(nil)
			if err != nil {
				t.Fatal(err)
			}
			stop()
			mustWrite(t, d.Path+"/PG_VERSION", "15\n")
		}, postgres.DataDirUnfinished},
		"a whole clone, killed before anything of it was noted": {func(t *testing.T, d *Dir) {
			mark(t, d, postgres.TaskClone)
			cluster(t, d.Path)
		}, postgres.DataDirUnfinished},
		"half a wipe": {func(t *testing.T, d *Dir) {
			cluster(t, d.Path)
			mark(t, d, postgres.TaskWipe)
			if err := os.Remove(d.Path + "/PG_VERSION"); err != nil {
				t.Fatal(err)
			}
		}, postgres.DataDirUnfinished},
		"half a clone of an older version": {func(t *testing.T, d *Dir) {
			old(t, d, postgres.TaskClone)
			mustWrite(t, d.Path+"/PG_VERSION", "15\n")
		}, postgres.DataDirUnfinished},
		"perhaps a whole one": {func(t *testing.T, d *Dir) {
			old(t, d, postgres.TaskClone)
			cluster(t, d.Path)
		}, postgres.DataDirForeign},
		"half a rewind of an older version": {func(t *testing.T, d *Dir) {
			cluster(t, d.Path)
			old(t, d, postgres.TaskRewind)
		}, postgres.DataDirUnfinished},
		"a backup restored after a rewind by an older version": {func(t *testing.T, d *Dir) {
			old(t, d, postgres.TaskRewind)
			later(t, d)
			cluster(t, d.Path)
		}, postgres.DataDirForeign},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			d := &Dir{
				Path: dir + "/data", StateDir: dir, Configured: 15,
				Programs: &program.Set{}, Log: slog.New(slog.DiscardHandler),
			}
			c.make(t, d)
			got, problem := d.Condition()
			if got != c.want || got == postgres.DataDirForeign && !strings.Contains(problem, d.MarkerPath()) {
				t.Errorf("%s: %s", got, problem)
			}
			err := d.Empty()
			left := disk.SurelyExists(d.Path + "/global/pg_control")
			if left != (c.want == postgres.DataDirForeign) || left != (err != nil) {
				t.Errorf("emptied: %v, and something is left: %v", err, left)
			}
		})
	}
}

// pg_wal may link to a folder that holds more than WAL.
func TestEmptyKeepsUnrelatedFilesInWALDir(t *testing.T) {
	dir, wal := t.TempDir(), t.TempDir()
	d := &Dir{
		Path: dir + "/data", StateDir: dir, Configured: 15,
		Programs: &program.Set{}, Log: slog.New(slog.DiscardHandler),
	}
	mustWrite(t, d.Path+"/PG_VERSION", "15\n")
	for _, name := range []string{
		"000000010000000000000001", "00000001000000000000000A.partial", "000000010000000000000002.00000028.backup",
		"00000002.history", "00000003.history.tmp123", "xlogtemp.42", "RECOVERYXLOG",
		"archive_status/000000010000000000000001.done",
		"summaries/0000000100000000010000280000000001000100.summary",
		"archive/000000010000000000000001", "000000010000000000000001.gz", "notes.txt",
	} {
		mustWrite(t, wal+"/"+name, "x")
	}
	err := errors.Join(os.Symlink(wal, d.Path+"/pg_wal"), d.WriteMarker(Marker{Work: postgres.TaskWipe}), d.Empty())
	if err != nil {
		t.Fatal(err)
	}
	left, err := filepath.Glob(wal + "/*")
	want := []string{wal + "/000000010000000000000001.gz", wal + "/archive", wal + "/notes.txt"}
	if err != nil || !slices.Equal(left, want) {
		t.Errorf("left are %q, %v, want %q", left, err, want)
	}
	if entries, err := os.ReadDir(d.Path); err != nil || len(entries) != 0 {
		t.Errorf("in the data directory: %v, %v", entries, err)
	}
}

// TestLinkedDataDirStays: without the link, the next copy would fill the volume that the link was
// on.
func TestLinkedDataDirStays(t *testing.T) {
	dir := t.TempDir()
	d := &Dir{Path: dir + "/data", StateDir: dir, Configured: 15}
	mustWrite(t, dir+"/volume/PG_VERSION", "15")
	err := errors.Join(os.Symlink(dir+"/volume", d.Path), d.WriteMarker(Marker{Work: postgres.TaskWipe}))
	if err != nil {
		t.Fatal(err)
	}
	if err := d.Vacate(); err != nil || !disk.SurelyExists(d.Path) || disk.SurelyExists(dir+"/volume/PG_VERSION") {
		t.Errorf("want a link to an empty folder (%v)", err)
	}
}
