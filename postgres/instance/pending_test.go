package instance

import (
	"maps"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/tanist-ha/tanist/postgres"
)

// withLimits returns s with max_connections (controlled) and shared_buffers (not controlled)
// changed.
func withLimits(s postgres.Settings, maxConnections, sharedBuffers string) postgres.Settings {
	params, controlled := map[string]string{}, map[string]string{}
	maps.Copy(params, s.Parameters)
	maps.Copy(controlled, s.Controlled)
	params["shared_buffers"], controlled["max_connections"] = sharedBuffers, maxConnections
	s.Parameters, s.Controlled = params, controlled
	return s
}

func (n *node) configure(s postgres.Settings) {
	n.t.Helper()
	if err := n.Configure(n.t.Context(), s); err != nil {
		n.t.Fatal(err)
	}
}

func (n *node) wantPending(when string, want map[string][2]string) {
	n.t.Helper()
	o := n.observe()
	if diff := cmp.Diff(want, o.PendingRestart); diff != "" || o.PendingUnknown {
		n.t.Errorf("pending %s (unknown: %v; -want +got):\n%s", when, o.PendingUnknown, diff)
	}
}

// TestPendingRestart: a setting is pending exactly while its running value differs from the value
// that a restart as a primary would give it. At the end, a standby replays the WAL of a primary
// with a higher max_connections. PostgreSQL pauses replay there until a restart.
//
//evidence:c11
func TestPendingRestart(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	b := standbyOf(t, a, "b")
	a.mustRun(postgres.Task{Kind: postgres.TaskStop})
	b.mustRun(postgres.Task{Kind: postgres.TaskPromote})
	b.mustRun(postgres.Task{Kind: postgres.TaskCheckpoint})
	base := b.settings()
	more := withLimits(base, "30", "16MB")
	more.Parameters["work_mem"] = "5MB"
	b.configure(more)
	b.wantPending("on a leader that was promoted", nil)

	b.configure(withLimits(base, "40", "16384kB"))
	b.wantPending("with more connections, and the same memory in another unit", map[string][2]string{
		"max_connections": {"30", "40"},
	})
	b.configure(withLimits(base, "30", "17MB"))
	b.wantPending("with the old number, and more memory", map[string][2]string{"shared_buffers": {"16MB", "17MB"}})

	b.configure(withLimits(base, "40", "16MB"))
	a.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: b.upstream()})
	a.awaitStreaming()
	b.mustRun(postgres.Task{Kind: postgres.TaskStop})
	b.mustRun(postgres.Task{Kind: postgres.TaskStart, AsPrimary: true})
	b.wantPending("after a restart", nil)
	o := a.eventually("the replay to pause", func(o postgres.Observation) bool {
		return o.SQL != nil && o.SQL.ReplayPaused && len(o.Lacks) > 0
	})
	if diff := cmp.Diff(map[string][2]int{"max_connections": {30, 40}}, o.Lacks); diff != "" {
		t.Error(diff)
	}
	a.mustRun(postgres.Task{Kind: postgres.TaskStop})
	// a restore has left them
	appendTo(
		t, a.conf.Path(".base.conf"),
		"recovery_target_time = '2020-01-01 00:00:00'\nrecovery_target_action = 'shutdown'\nhot_standby = off\n",
	)
	a.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: b.upstream()})
	a.wantPending("on a standby that needs what its primary has", map[string][2]string{"max_connections": {"40", "30"}})
	b.sql("CREATE TABLE public.t AS SELECT 1 AS x")
	a.eventually("the replay to go on", func(postgres.Observation) bool {
		x, err := a.trySQL("SELECT x FROM public.t")
		return err == nil && x == "1"
	})
	if o := a.observe(); o.SQL.ReplayPaused || len(o.Lacks) > 0 {
		t.Errorf("after the restart: paused %t, it lacks %v", o.SQL.ReplayPaused, o.Lacks)
	}

	a.sql("SELECT pg_wal_replay_pause()")
	a.mustRun(postgres.Task{Kind: postgres.TaskFollow})
	if o := a.observe(); !o.SQL.ReplayPaused || len(o.Lacks) > 0 {
		t.Errorf("paused by hand, and pointed elsewhere: paused %t, it lacks %v", o.SQL.ReplayPaused, o.Lacks)
	}
}

func appendTo(t *testing.T, path, text string) {
	t.Helper()
	raw, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	mustWrite(t, path, string(raw)+text)
}

// PostgreSQL cuts and rewrites such a cluster_name, which is no reason for a restart.
func TestScopeThatPostgreSQLRewrites(t *testing.T) {
	cfg := testConfig(t, needServer(t), "a")
	cfg.Scope = "größe-" + strings.Repeat("x", 60)
	a := newPrimary(t, cfg)
	if got := a.sql("show cluster_name"); got != a.conf.ClusterName() {
		t.Errorf("PostgreSQL shows %q, and we expect %q", got, a.conf.ClusterName())
	}
	a.wantPending("after the start", nil)
}
