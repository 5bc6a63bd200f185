package instance

import (
	"testing"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/program"
)

// divergedByChecksums returns a stopped former primary and its successor, on which pg_checksums has
// run with the given option.
func divergedByChecksums(t *testing.T, option string) (former, leader *node) {
	t.Helper()
	cfg := testConfig(t, needServer(t), "a")
	if option == "--disable" {
		cfg.InitDB = append(cfg.InitDB, "--data-checksums")
	}
	a := newPrimary(t, cfg)
	switchChecksums := func(n *node, option string) {
		n.mustRun(postgres.Task{Kind: postgres.TaskStop})
		cmd := program.Command{Path: cfg.BinDir + "/pg_checksums", Args: []string{option, "--no-sync", n.cfg.DataDir}}
		if err := cmd.Run(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if option == "--enable" && a.observe().Control.Checksums { // the default from version 18 on
		switchChecksums(a, "--disable")
		a.mustRun(postgres.Task{Kind: postgres.TaskStart, AsPrimary: true})
	}
	a.sql("CREATE TABLE public.kept AS SELECT 1 n")
	b := standbyOf(t, a, "b")
	switchChecksums(b, option)
	b.mustRun(postgres.Task{Kind: postgres.TaskStart})
	b.mustRun(postgres.Task{Kind: postgres.TaskPromote})
	b.mustRun(postgres.Task{Kind: postgres.TaskCheckpoint})
	a.sql("CREATE TABLE public.lost (n int)")
	a.mustRun(postgres.Task{Kind: postgres.TaskStop})
	return a, b
}

func TestRewindRefusesToGainChecksums(t *testing.T) {
	a, b := divergedByChecksums(t, "--enable")
	_, err := a.tryRun(postgres.Task{Kind: postgres.TaskRewind, Upstream: b.upstream()})
	wantError(t, err, "rewind to b", "data checksums")
	a.mustRun(postgres.Task{Kind: postgres.TaskStart})
	if got := a.sql("SELECT n, to_regclass('public.lost') FROM public.kept"); got != "1|public.lost" {
		t.Errorf("after the refusal: %s", got)
	}
}

func TestRewindMayLoseChecksums(t *testing.T) {
	a, b := divergedByChecksums(t, "--disable")
	a.mustRun(postgres.Task{Kind: postgres.TaskRewind, Upstream: b.upstream()})
	a.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: b.upstream()})
	a.eventually("streaming on timeline 2", streamsOn(2))
	if got := a.sql("SELECT n, current_setting('data_checksums') FROM public.kept"); got != "1|off" {
		t.Errorf("after the rewind: %s", got)
	}
}
