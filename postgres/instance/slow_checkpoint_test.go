package instance

import (
	"context"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/testing/tier"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
)

// withChangedPages returns a primary and its standby, whose next checkpoints have much to write.
func withChangedPages(t *testing.T) (a, b *node) {
	cfg := testConfig(t, needServer(t), "a")
	standbyCfg := testConfig(t, cfg.BinDir, "b")
	for _, p := range []map[string]string{cfg.Settings.Parameters, standbyCfg.Settings.Parameters} {
		p["shared_buffers"], p["bgwriter_lru_maxpages"] = "128MB", "0"
	}
	a, b = newPrimary(t, cfg), newNode(t, standbyCfg)
	b.mustRun(postgres.Task{Kind: postgres.TaskClone, Upstream: a.upstream()})
	b.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: a.upstream()})
	b.awaitStreaming()
	a.sql("CREATE TABLE public.t (i int, pad text) WITH (fillfactor = 10, autovacuum_enabled = off); " +
		"INSERT INTO public.t SELECT g, repeat('x', 500) FROM generate_series(1, 10000) g")
	b.awaitRows("10000")
	return a, b
}

// throttleCheckpointer lets the checkpointer write only a little at a time, for 4 s.
func (n *node) throttleCheckpointer() {
	pid := n.freeze("SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'")
	ctx, cancel := context.WithTimeout(n.t.Context(), 4*time.Second)
	go func() {
		defer cancel()
		for ctx.Err() == nil {
			written := proc.Writes(pid)
			_ = unix.Kill(pid, unix.SIGCONT) // these fail only if it has ended
			for proc.Writes(pid) == written && ctx.Err() == nil {
				time.Sleep(10 * time.Microsecond)
			}
			_ = unix.Kill(pid, unix.SIGSTOP)
			time.Sleep(300 * time.Millisecond)
		}
		_ = unix.Kill(pid, unix.SIGCONT)
	}()
}

//evidence:c15
func TestStopDuringACheckpointKeepsTheStandby(t *testing.T) {
	a, b := withChangedPages(t)
	a.throttleCheckpointer()
	ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
	defer cancel()
	if _, err := a.Run(ctx, postgres.Task{Kind: postgres.TaskCheckpoint}, nil); err == nil {
		t.Log("the checkpoint has ended before the stop")
	}
	stop := postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopFast, Patience: time.Second}
	stop.Receivers = []string{"b"}
	out := a.mustRun(stop)
	if got := b.sql("SELECT pg_last_wal_receive_lsn() >= '" + out.End.String() + "'"); !out.Clean || got != "t" {
		t.Errorf("the standby lacks the end of the WAL: %+v", out)
	}
}

//evidence:c15
func TestStopLimitSparesTheRestartpoint(t *testing.T) {
	a, b := withChangedPages(t)
	a.sql("CHECKPOINT")
	a.sql("INSERT INTO public.t VALUES (0)")
	b.awaitRows("10001")
	b.throttleCheckpointer()
	stop := postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopFast, StallTimeout: time.Second}
	if out := b.mustRun(stop); !out.Clean {
		t.Error("the stop has turned immediate")
	}
}

//evidence:c15 may-skip
func TestOnlyAStalledCheckpointIsDropped(t *testing.T) {
	tier.NeedAll(t)
	a, _ := withChangedPages(t)
	task := postgres.Task{Kind: postgres.TaskCheckpoint, CheckpointStall: 2 * time.Second}
	a.throttleCheckpointer()
	a.mustRun(task)

	a.freeze("SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'")
	if _, err := a.tryRun(task); err == nil || !strings.Contains(err.Error(), "stalled") {
		t.Errorf("the checkpoint of a frozen checkpointer: %v", err)
	}
	stop := postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopFast, CheckpointStall: time.Second}
	if out := a.mustRun(stop); out.Clean {
		t.Error("the stop was clean without a checkpoint")
	}
}
