package instance

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/conf"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// TestFoldersOnATmpfs: a reboot takes away the folders for sockets, statistics and the password
// file.
func TestFoldersOnATmpfs(t *testing.T) {
	binDir := needServer(t)
	cfg := testConfig(t, binDir, "a")
	run := filepath.Join(cfg.Settings.Parameters[conf.SocketDirectories], "run")
	cfg.Settings.Parameters[conf.SocketDirectories] = filepath.Join(run, "s")
	cfg.PgPass = filepath.Join(run, "agent", "pgpass")
	if pgtest.Major(t, binDir) < 15 {
		cfg.Settings.Parameters["stats_temp_directory"] = filepath.Join(run, "stats")
	}
	a := newPrimary(t, cfg)
	for _, task := range []postgres.Task{{Kind: postgres.TaskStart, AsPrimary: true}, {Kind: postgres.TaskRecover}} {
		if err := a.Kill("the test"); err != nil {
			t.Fatal(err)
		}
		a.awaitExit()
		if err := os.RemoveAll(run); err != nil {
			t.Fatal(err)
		}
		a.mustRun(task)
	}
	a.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: a.upstream()})
}
