package instance

import (
	"os"
	"slices"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
)

// TestPromotionNeedsTheWholeArchive has a standby cluster whose archive has an error with the last
// file. The settings lose the restore_command before the promotion, as promote-cluster removes it.
func TestPromotionNeedsTheWholeArchive(t *testing.T) {
	archive := t.TempDir()
	cfg := testConfig(t, needServer(t), "a")
	cfg.Settings.Parameters["archive_mode"], cfg.Settings.Parameters["archive_command"] = "on", "cp %p "+archive+"/%f"
	a := newPrimary(t, cfg)
	cfg = testConfig(t, cfg.BinDir, "b")
	plain := cfg.Settings
	command := "cd " + archive + "; [ ! -e away-%f ] || exit 255; cp %f " + cfg.DataDir + "/%p"
	cfg.Settings.StandbyCluster, cfg.Settings.OnlyArchive = true, command
	cfg.Settings.RecoveryConf = map[string]string{"restore_command": command}
	b := newNode(t, cfg)
	b.mustRun(postgres.Task{Kind: postgres.TaskClone, Upstream: a.upstream()})
	a.sql("CREATE TABLE public.late AS SELECT 1 AS x")
	away := archive + "/away-" + a.sql("SELECT pg_walfile_name(pg_current_wal_lsn())")
	mustWrite(t, away, "")
	a.mustRun(postgres.Task{Kind: postgres.TaskStop})

	fails := func(o postgres.Observation) bool {
		return slices.ContainsFunc(o.Ails, func(a postgres.Ailment) bool { return a.Kind == postgres.RestoreFails })
	}
	b.mustRun(postgres.Task{Kind: postgres.TaskStart})
	b.eventually("the error is reported", fails)
	b.configure(plain)
	_, err := b.tryRun(postgres.Task{Kind: postgres.TaskPromote})
	wantError(t, err, "while it was being promoted")

	b.awaitExit()
	b.mustRun(postgres.Task{Kind: postgres.TaskStart})
	b.eventually("the error is reported after a restart", fails)
	if err := os.Remove(away); err != nil {
		t.Fatal(err)
	}
	b.eventually("the error is over", func(o postgres.Observation) bool { return o.SQL != nil && !fails(o) })
	b.mustRun(postgres.Task{Kind: postgres.TaskPromote})
	if got := b.sql("SELECT x FROM public.late"); got != "1" {
		t.Errorf("rows: %s", got)
	}
}
