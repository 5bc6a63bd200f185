package datadir

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/postgres"
)

func TestChooseStateDir(t *testing.T) {
	root := t.TempDir()
	dir := root + "/parent/data"
	all := []substitute{{root + "/open", root + "/open/a"}, {root + "/home", root + "/home/a"}}
	want := func(when, folder string) {
		t.Helper()
		got, displaced, err := chooseStateDir(dir, all)
		if err != nil || got != folder || displaced != (folder != root+"/parent") {
			t.Errorf("%s: %s, displaced %t, %v; want %s", when, got, displaced, err, folder)
		}
	}
	want("a parent that can be created", root+"/parent")

	mustWrite(t, root+"/open/a/data.unfinished", "{}")
	if err := os.Chmod(root+"/open", 0o777); err != nil {
		t.Fatal(err)
	}
	want("a marker in a folder that anybody may write to", root+"/parent")
	mustWrite(t, root+"/home/a/data.unfinished", "{}")
	want("a marker from the time when the parent was not writable", root+"/home/a")
	mustWrite(t, dir+".unfinished", "{}")
	want("a marker in the parent", root+"/parent")
}

func TestSubstitutesAreOutsideOfTheData(t *testing.T) {
	dir := t.TempDir()
	link := filepath.Join(t.TempDir(), "home")
	if err := os.Symlink(dir, link); err != nil {
		t.Fatal(err)
	}
	t.Setenv("HOME", link)
	t.Setenv("XDG_STATE_HOME", "relative")
	for _, s := range substitutes(dir, "a") {
		if strings.HasPrefix(s.folder, link) || !filepath.IsAbs(s.folder) {
			t.Errorf("%s is offered", s.folder)
		}
	}
}

// TestMarkerOutlivesItsFile plays a container that is replaced during a rewind, and keeps only its
// volume.
//
//evidence:c10 may-skip
func TestMarkerOutlivesItsFile(t *testing.T) {
	path := t.TempDir()
	if err := unix.Setxattr(path, "user.probe", nil, 0); errors.Is(err, unix.ENOTSUP) {
		t.Skip("the file system has no extended attributes")
	}
	container := func() *Dir {
		return &Dir{
			Path: path, StateDir: t.TempDir(), Displaced: true, Configured: 15, Log: slog.New(slog.DiscardHandler),
		}
	}
	want := func(state postgres.DataDir, hint string) {
		t.Helper()
		if got, problem := container().Condition(); got != state || !strings.Contains(problem, hint) {
			t.Fatalf("%s (%s), want %s (%s)", got, problem, state, hint)
		}
	}
	mustWrite(t, path+"/PG_VERSION", "15\n")
	mustWrite(t, path+"/global/pg_control", "")
	if err := container().WriteMarker(Marker{Work: postgres.TaskRewind}); err != nil {
		t.Fatal(err)
	}
	want(postgres.DataDirUnfinished, "rewind")

	mustWrite(t, path+"/restored", "15\n")
	if err := os.Rename(path+"/restored", path+"/PG_VERSION"); err != nil {
		t.Fatal(err)
	}
	want(postgres.DataDirForeign, "setfattr -x")

	if err := container().RemoveMarker(); err != nil {
		t.Fatal(err)
	}
	want(postgres.DataDirReady, "")
}
