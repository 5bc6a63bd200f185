package patroni

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// lineWatcher is a log that passes on each line.
type lineWatcher func(line string)

func (w lineWatcher) Write(p []byte) (int, error) {
	w(string(p))
	return len(p), nil
}

func TestServerIsNotTakenOverWithoutTheDCS(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a PostgreSQL server")
	}
	server := pgtest.Init(t, pgtest.BinDir(t))
	server.Start(t)
	a := newAgent(t, server.DataDir, "")
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	a.log = slog.New(slog.NewTextHandler(lineWatcher(func(line string) {
		if strings.Contains(line, "is not taken over yet") {
			stop()
		}
	}), nil))
	exited := server.Exited()
	go func() {
		select {
		case <-exited:
			stop()
		case <-ctx.Done():
		}
	}()
	if err := a.Run(ctx); err != nil {
		t.Fatal(err)
	}
	if got := server.Query(t, "select pg_is_in_recovery()::text"); got != "false" {
		t.Errorf("the server is in recovery: %s", got)
	}
	if hasHadAgent(a.cfg.PostgreSQL) {
		t.Error("the next agent would not wait")
	}
}

// A member's server may have a successor, so its agent must not wait.
func TestFormerMemberDoesNotWaitForTheDCS(t *testing.T) {
	for _, file := range []string{"data/" + config.CacheFile, "etc/postgresql.base.conf"} {
		dir := t.TempDir()
		pg := config.PostgreSQL{DataDir: dir + "/data", ConfigDir: dir + "/etc", ConfigBaseName: "postgresql"}
		path := filepath.Join(dir, file)
		if err := os.Mkdir(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, nil, 0o600); err != nil || !hasHadAgent(pg) {
			t.Errorf("%s is no sign of an agent: %v", file, err)
		}
	}
}
