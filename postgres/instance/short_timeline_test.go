package instance

import (
	"path/filepath"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
)

// The standby has no restore_command, and is down during two promotions within one WAL segment.
func TestStandbyStreamsAcrossAShortTimeline(t *testing.T) {
	archive := t.TempDir()
	cfg := testConfig(t, needServer(t), "a")
	cfg.Settings.Parameters["archive_mode"], cfg.Settings.Parameters["archive_command"] = "on", "cp %p "+archive+"/%f"
	a := newPrimary(t, cfg)
	b := newNode(t, testConfig(t, cfg.BinDir, "b"))
	b.cloneAndStream(a)
	b.mustRun(postgres.Task{Kind: postgres.TaskStop})
	a.sql("CREATE TABLE public.promotions ()")
	for range 2 {
		a.mustRun(postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopImmediate})
		a.mustRun(postgres.Task{Kind: postgres.TaskStart})
		a.mustRun(postgres.Task{Kind: postgres.TaskPromote})
		a.sql("CHECKPOINT; INSERT INTO public.promotions DEFAULT VALUES")
	}
	b.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: a.upstream()})
	b.awaitResult("SELECT count(*) FROM public.promotions", "2")

	last := a.sql("SELECT pg_walfile_name(pg_switch_wal())")
	a.sql("CHECKPOINT")
	a.awaitArchived(archive, last)
	if short, _ := filepath.Glob(archive + "/000000020*"); len(short) != 1 || filepath.Ext(short[0]) != ".partial" {
		t.Errorf("of timeline 2, the archive has %v, want one partial segment", short)
	}
}
