package datadir

import (
	"errors"
	"log/slog"
	"os"
	"testing"

	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

func TestLogsMoveToAnotherFileSystemAndBack(t *testing.T) {
	other, err := os.MkdirTemp("/dev/shm", "logs")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(other)
	d := &Dir{Path: t.TempDir(), StateDir: other, Log: slog.New(slog.DiscardHandler)}
	write := func(name, text string) error { return os.WriteFile(d.Under(name), []byte(text), 0o600) }
	err = errors.Join(os.Mkdir(d.Under("log"), 0o700), os.Mkdir(d.Under("pg_wal"), 0o700),
		write("log/a.log", "before"), write("pg_wal/segment", ""), d.MoveLogsAside("pg_wal"))
	if err != nil || disk.SurelyExists(d.Under("log/a.log")) || !disk.SurelyExists(d.Under("pg_wal/segment")) {
		t.Fatalf("only the log must be moved: %v", err)
	}
	if err := write("log/a.log", "since"); err != nil { // by a server that was started by hand
		t.Fatal(err)
	}
	d.PutLogsBack(false)
	for name, want := range map[string]string{"log/a.log": "since", "log/a.log.kept": "before"} {
		if got, err := os.ReadFile(d.Under(name)); string(got) != want {
			t.Errorf("%s has %q, %v", name, got, err)
		}
	}
}
