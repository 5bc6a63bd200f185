package setup

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/privilege"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644)); err != nil {
		t.Fatal(err)
	}
}

func wantError(t *testing.T, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}

// newOptions are for a host in a temporary directory. Its address is one that no other test uses.
func newOptions(t *testing.T) Options {
	pgtest.BinDir(t)
	dir := t.TempDir()
	wantError(t, errors.Join(os.Chmod(filepath.Dir(dir), 0o755), os.Chmod(dir, 0o755)), "") // for postgres
	return Options{
		File: dir + "/etc/patroni.yml", DataDir: dir + "/data", Name: "node1", Address: "127.77.0.1", NoStart: true,
		MissingVolume: func(string) string { return "" }, Out: t.Output(), Memory: 1 << 30,
	}
}

func runInit(t *testing.T, o Options, scope string, variables ...string) error {
	return Init(t.Context(), o, scope, append([]string{
		"PATRONI_POSTGRESQL_LISTEN=127.77.0.1:15432", "PATRONI_POSTGRESQL_BIN_DIR=" + pgtest.BinDir(t),
	}, variables...))
}

func TestInitPermitsOneBootstrap(t *testing.T) {
	o := newOptions(t)
	wantError(t, runInit(t, o, "batman"), "")
	wantError(t, os.Remove(o.File), "") // as if it was interrupted just before the file
	wantError(t, runInit(t, o, "batman"), "")
	first, err := os.ReadFile(o.File)
	if entries, _ := os.ReadDir(o.DataDir + ".etcd"); err != nil || len(entries) != 1 {
		t.Fatalf("%v; etcd's directory has %v", err, entries)
	}

	wantError(t, os.RemoveAll(o.DataDir+".etcd"), "") // the disk is lost
	wantError(t, runInit(t, o, "batman"), "")
	if _, err := os.Stat(o.DataDir + ".etcd"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the repetition permits a second cluster: %v", err)
	}
	wantError(t, runInit(t, o, "robin"), "does not match --scope robin")
	wantError(t, Join(t.Context(), o, JoinOptions{Member: "127.77.0.2"}), "was not written by tanist join")
	if now, err := os.ReadFile(o.File); err != nil || string(now) != string(first) {
		t.Errorf("the file has changed: %v\n%s", err, now)
	}
}

func TestInitLeavesExistingFilesAlone(t *testing.T) {
	for path, want := range map[string]string{
		"data/PG_VERSION":        "data is not empty",
		"data.etcd/member/wal/0": "data.etcd is not empty",
		"data.etcd/notes":        "data.etcd is not empty",
		"data.etcd-members":      "is left from a cluster",
		"etc/patroni.yml":        "was not written by tanist init",
	} {
		o := newOptions(t)
		path = filepath.Join(filepath.Dir(o.DataDir), path)
		write(t, path, "kept")
		wantError(t, runInit(t, o, ""), want)
		if text, err := os.ReadFile(path); string(text) != "kept" {
			t.Errorf("%s: %q, %v", path, text, err)
		}
	}
	o := newOptions(t)
	o.MissingVolume = func(string) string { return "/srv" }
	wantError(t, runInit(t, o, ""), "is not mounted")
}

func TestInitRefusesBadNames(t *testing.T) {
	o := newOptions(t)
	o.Name = "a=b"
	wantError(t, runInit(t, o, ""), "is not a valid name")
}

// The user postgres may have planted a link, or have chosen the paths on another member.
func TestRootGivesPostgresNothingElse(t *testing.T) {
	privilege.NeedRoot(t)
	o := newOptions(t)
	victim := filepath.Dir(o.DataDir) + "/victim"
	wantError(t, errors.Join(os.Mkdir(victim, 0o755), os.Symlink(victim, o.DataDir+".etcd")), "")
	wantError(t, runInit(t, o, ""), "prepare "+o.DataDir+".etcd")

	var h host
	wantError(t, h.findOwner(t.Context(), false), "")
	wantError(t, h.createDataDir(victim), "not permitted")
	wantError(t, h.createDataDir(victim+"/new"), "permission denied")
	var info syscall.Stat_t
	if entries, _ := os.ReadDir(victim); syscall.Stat(victim, &info) != nil || info.Uid != 0 || len(entries) > 0 {
		t.Errorf("the directory belongs to %d, and has %v", info.Uid, entries)
	}
	wantError(t, h.owner.do(func() error {
		name, err := runProgram(t.Context(), "id", "--user", "--name")
		if name != "postgres" {
			t.Errorf("a program runs as %s", name)
		}
		return err
	}), "")
}
