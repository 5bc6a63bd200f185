package pgupgrade

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/upgrade"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/program"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func write(t *testing.T, path, content string) {
	t.Helper()
	must(t, os.MkdirAll(filepath.Dir(path), 0o700))
	must(t, os.WriteFile(path, []byte(content), 0o600))
}

// tree lists the files below a folder.
func tree(t *testing.T, root string) (names []string) {
	must(t, filepath.WalkDir(root, func(path string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			names = append(names, strings.TrimPrefix(path, root+"/"))
		}
		return err
	}))
	return names
}

// newUpgrader has a data directory of PostgreSQL 15 with one table, and an empty workspace.
func newUpgrader(t *testing.T) *Upgrader {
	parent, log := t.TempDir(), slog.New(slog.DiscardHandler)
	u := &Upgrader{Log: log, Data: &datadir.Dir{
		Path: parent + "/data", StateDir: parent, Configured: 15, Programs: &program.Set{}, Log: log,
	}}
	for name, content := range map[string]string{"PG_VERSION": "15\n", controlFile: "old", "base/5/16384": "rows"} {
		write(t, u.Data.Under(name), content)
	}
	must(t, u.workspace().create())
	return u
}

func build(t *testing.T, u *Upgrader, entries ...entry) error {
	var stream bytes.Buffer
	entries = append([]entry{{Kind: folderEntry, Path: "base"}, {Kind: folderEntry, Path: "base/7"}}, entries...)
	for _, e := range append(entries, entry{Kind: fileEntry, Path: controlFile}) {
		must(t, json.NewEncoder(&stream).Encode(e))
	}
	_, err := builder{workspace: u.workspace(), in: bufio.NewReader(&stream), mode: 0o600}.build(t.Context())
	return err
}

var table = entry{Kind: relationEntry, Path: "base/7/20000", From: "base/5/16384"}

func TestStandbyLinksItsOwnForks(t *testing.T) {
	u := newUpgrader(t)
	for _, name := range []string{"16384.1", "16384.2", "16384_vm", "163841", "16384_init"} {
		write(t, u.Data.Under("base/5/"+name), "")
	}
	must(t, build(t, u, table))
	want := []string{"20000", "20000.1", "20000.2", "20000_vm"}
	if got := tree(t, u.NewPath()+"/base/7"); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestStandbyRejectsInvalidEntries(t *testing.T) {
	for name, e := range map[string]entry{
		"a path that leaves":    {Kind: fileEntry, Path: "../outside"},
		"an absolute path":      {Kind: folderEntry, Path: filepath.Join(t.TempDir(), "outside")},
		"a path that is hidden": {Kind: fileEntry, Path: "base/../postgresql.auto.conf"},
		"a configuration file":  {Kind: fileEntry, Path: "postgresql.auto.conf"},
		"a link to no table":    {Kind: relationEntry, Path: "base/7/1", From: controlFile},
		"a missing table":       {Kind: relationEntry, Path: "base/7/1", From: "base/5/1"},
		"a file over a link":    {Kind: fileEntry, Path: table.Path},
		"a negative length":     {Kind: fileEntry, Path: "base/7/1", Zeros: 1},
		"an unknown kind":       {Kind: "symlink", Path: "base/7/1"},
	} {
		u := newUpgrader(t)
		err := build(t, u, table, e)
		if rows, _ := os.ReadFile(u.Data.Under(table.From)); err == nil || string(rows) != "rows" {
			t.Errorf("%s: error %v, and the table has %q", name, err, rows)
		}
	}
}

func TestCarryTakesAllButTheOldState(t *testing.T) {
	u := newUpgrader(t)
	carried := []string{"certs/ca/root.der", "core.conf", "log/monday.log", "postgresql.auto.conf"}
	for _, name := range append(carried, "standby.signal", "postmaster.opts", "tanist.replaced", "core.4711") {
		write(t, u.Data.Under(name), "")
	}
	for _, name := range []string{"base/1/1", "global/1", "pg_hba.conf", "postgresql.auto.conf"} {
		write(t, u.NewPath()+"/"+name, "")
	}
	must(t, u.workspace().carry(u.NewPath(), linkFile))
	want := slices.Sorted(slices.Values(append(carried, "base/1/1", "global/1")))
	if got := tree(t, u.NewPath()); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// Revert continues after a crash at each of its own steps.
func TestRevertContinues(t *testing.T) {
	steps := []func(w workspace) error{
		func(w workspace) error { return os.Remove(w.file(builtFile)) },
		func(w workspace) error { return os.Remove(w.file(newFolder, controlFile)) },
		func(w workspace) error { return os.Rename(w.own+"/"+disabledControlFile, w.own+"/"+controlFile) },
		func(w workspace) error { return os.Remove(w.file(buildingFile)) },
		func(w workspace) error { return os.RemoveAll(w.file(newFolder)) },
	}
	for done := range len(steps) + 1 {
		u := newUpgrader(t)
		w := u.workspace()
		write(t, w.file(newFolder, controlFile), "new")
		hash, err := hashControl(u.NewPath())
		r := record{Local: upgrade.Local{ID: "u1", From: 15, To: 17}, Control: hash}
		must(t, errors.Join(err, w.enter(upgrade.Building, &r),
			os.Rename(w.own+"/"+controlFile, w.own+"/"+disabledControlFile), w.enter(upgrade.Built, &r)))
		for _, step := range steps[:done] {
			must(t, step(w))
		}
		must(t, u.Recover(t.Context()))
		if done == 0 {
			if l, err := u.Local(); l.Stage != upgrade.Built || u.Forget() == nil {
				t.Fatalf("a complete directory was given up: %+v, %v", l, err)
			}
			must(t, u.Revert(t.Context()))
		}
		want := []string{"data/PG_VERSION", "data/base/5/16384", "data/" + controlFile}
		if got := tree(t, u.Data.StateDir); !slices.Equal(got, want) {
			t.Errorf("after %d steps: got %v, want %v", done, got, want)
		}
	}
}
