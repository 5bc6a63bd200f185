package conf

import (
	"errors"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// TestUsableParameters checks that rejected settings are left out and reported, and the rest stay.
func TestUsableParameters(t *testing.T) {
	pgtest.RunAll(t, func(t *testing.T, binDir string) {
		log := &strings.Builder{}
		cf := newTestFiles(t, 15)
		cf.Data.Programs.Dir, cf.Log = binDir, slog.New(slog.NewTextHandler(log, nil))
		usable := func(params map[string]string) map[string]string {
			return cf.usableSettings(postgres.Settings{Parameters: params}).Parameters
		}
		wide, bounds := map[string]string{}, map[string]string{}
		for _, c := range [][3]string{
			{"checkpoint_timeout", "1", "30"},
			{"work_mem", "99999999GB", "2147483647"},
			{"seq_page_cost", "-1.5", "0"},
			{"deadlock_timeout", "0", "1"},
			{"bgwriter_delay", "1h", "10000"},
		} {
			wide[c[0]], bounds[c[0]] = c[1], c[2]
		}
		if near := usable(wide); !maps.Equal(near, bounds) {
			t.Errorf("out of range: got %v, want %v", near, bounds)
		}
		const wantMessage = "PostgreSQL rejects checkpoint_timeout, " +
			"so the nearest valid value is used, 30: 1 s is outside"
		if got := strings.Join(cf.LeftOut(), "\n"); !strings.Contains(got, wantMessage) {
			t.Errorf("it is not said: %s", got)
		}
		log.Reset()
		given := map[string]string{
			"shard_bufers": "1GB", "work_mem": "4 megabytes", "checkpoint_timeout": "1",
			"log_min_messages": "panic", "wal_compression": "maybe",
			"log_line_prefix": "%m ", "server_version": "9", "pg_stat_statements.max": "100",
			"search_path": `"$user", public`, "log_directory": "it's",
			"app.settings.jwt_exp": "1", "app.a$": "1",
		}
		got := slices.Sorted(maps.Keys(usable(given)))
		want := "checkpoint_timeout log_directory log_line_prefix log_min_messages pg_stat_statements.max search_path"
		if strings.Join(got, " ") != want {
			t.Errorf("left are %v, want %s; log:\n%s", got, want, log)
		}
		if !strings.Contains(log.String(), `unrecognized configuration parameter \"shard_bufers\"`) {
			t.Errorf("the log does not name the unknown parameter: %s", log)
		}
		before := log.Len()
		usable(given)
		if sentences := cf.LeftOut(); len(sentences) != 7 || log.Len() != before {
			t.Errorf("%q; the log has grown by %d bytes", sentences, log.Len()-before)
		}
		if left := usable(map[string]string{"work_mem": "8MB"}); left["work_mem"] != "8MB" || len(cf.LeftOut()) > 0 {
			t.Errorf("a corrected value is not taken: %v, %q", left, cf.LeftOut())
		}
	})
}

// A promotion or a stop must be able to read the current settings during a validation.
func TestValidationDoesNotHoldTheLock(t *testing.T) {
	dir := t.TempDir()
	asked := filepath.Join(dir, "asked")
	if err := unix.Mkfifo(asked, 0o600); err != nil {
		t.Fatal(err)
	}
	mustWrite(t, filepath.Join(dir, "postgres"), "#!/bin/sh\ncat "+asked+"\n")
	cf := newTestFiles(t, 15)
	cf.Data.Programs.Dir = dir
	cf.Set(postgres.Settings{Parameters: map[string]string{"work_mem": "8MB"}})
	done := make(chan error)
	go func() { done <- cf.WriteRole(nil) }()
	answer, err := os.OpenFile(asked, os.O_WRONLY, 0) // returns once the validation has started
	if err != nil {
		t.Fatal(err)
	}
	if !cf.mu.TryLock() {
		t.Error("the settings are locked while PostgreSQL is asked")
	} else {
		cf.mu.Unlock()
	}
	if err := errors.Join(answer.Close(), <-done); err != nil {
		t.Error(err)
	}
}
