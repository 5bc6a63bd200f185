package instance

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/conf"
)

// TestLeftovers starts a server on a data directory in the states that volumes, copies and power
// losses leave.
func TestLeftovers(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	a.sql("CREATE TABLE public.kept AS SELECT 42 AS n")
	a.mustRun(postgres.Task{Kind: postgres.TaskStop})
	a.awaitExit()
	at := func(name string) string { return filepath.Join(a.cfg.DataDir, name) }
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}

	// a loss of power leaves files with their length or without, but without their content
	old := time.Now().Add(-time.Minute)
	lock := filepath.Join(a.settings().Parameters[conf.SocketDirectories], ".s.PGSQL."+strconv.Itoa(a.cfg.Port)+".lock")
	mustWrite(t, lock, "")
	must(os.Chtimes(lock, old, old))
	mustWrite(t, at("postmaster.pid"), "")
	mustWrite(t, at("postgresql.auto.conf"), strings.Repeat("\x00", 88))
	for _, name := range []string{"recovery.signal", "recovery.conf", "backup_label.old", "lost+found/x"} {
		mustWrite(t, at(name), "")
	}
	must(os.Chmod(at("lost+found"), 0))
	defer os.Chmod(at("lost+found"), 0o700)
	must(os.Chmod(a.cfg.DataDir, 0o777|os.ModeSetgid))
	emptied := 0
	must(filepath.WalkDir(a.cfg.DataDir, func(path string, d os.DirEntry, err error) error {
		if d.Name() == "lost+found" {
			return filepath.SkipDir
		}
		if err == nil && d.IsDir() && os.Remove(path) == nil { // only an empty one can be
			emptied++
			return filepath.SkipDir
		}
		return err
	}))
	if emptied < 5 {
		t.Fatalf("only %d folders were empty: this test proves little", emptied)
	}
	a.mustRun(postgres.Task{Kind: postgres.TaskStart, AsPrimary: true})
	if got := a.sql("SELECT n FROM public.kept"); got != "42" {
		t.Errorf("after the start: %s", got)
	}
	a.mustRun(postgres.Task{Kind: postgres.TaskCheckpoint})
	a.mustRun(postgres.Task{Kind: postgres.TaskStop})
	a.awaitExit()

	t.Run("TLS key for all to read", func(t *testing.T) {
		mustWrite(t, at("server.key"), "")
		must(os.Chmod(at("server.key"), 0o644))
		mustWrite(t, at("server.crt"), "")
		s := a.settings()
		defer a.conf.Set(s)
		changed := a.settings()
		changed.Parameters = map[string]string{
			"ssl":                  "on",
			conf.SocketDirectories: s.Parameters[conf.SocketDirectories],
		}
		a.conf.Set(changed)
		_, err := a.tryRun(postgres.Task{Kind: postgres.TaskStart, AsPrimary: true})
		if err == nil || strings.Contains(err.Error(), "0700") {
			t.Errorf("the hint is for something else: %v", err)
		}
		a.awaitExit()
	})
	t.Run("log on a volume that is not mounted", func(t *testing.T) {
		must(os.Rename(at("pg_wal"), a.cfg.DataDir+".wal"))
		must(os.Symlink("/nonexistent/wal", at("pg_wal")))
		_, err := a.tryRun(postgres.Task{Kind: postgres.TaskStart, AsPrimary: true})
		wantError(t, err, "pg_wal", "is its volume mounted?")
		must(os.Remove(at("pg_wal")))
		must(os.Rename(a.cfg.DataDir+".wal", at("pg_wal")))
	})
	t.Run("a folder alone is missing", func(t *testing.T) {
		must(os.Remove(at("pg_twophase")))
		_, err := a.tryRun(postgres.Task{Kind: postgres.TaskStart, AsPrimary: true})
		wantError(t, err, "mkdir -m 0700 "+at("pg_twophase"))
	})
}
