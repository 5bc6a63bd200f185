package instance

import (
	"testing"

	"github.com/tanist-ha/tanist/postgres"
)

// TestHistoryIsKnownBeforeTheCheckpoint: after a promotion, PostgreSQL spreads its checkpoint over
// minutes, and pg_control shows the former timeline until then.
func TestHistoryIsKnownBeforeTheCheckpoint(t *testing.T) {
	bin := needServer(t)
	n, standby := newPrimary(t, testConfig(t, bin, "a")), newNode(t, testConfig(t, bin, "b"))
	standby.cloneAndStream(n)
	n.sql("create table public.t as select generate_series(1, 100000)") // work for the checkpoint
	end := n.observe().SQL.Flush
	standby.eventually("the replay", func(o postgres.Observation) bool { return o.SQL != nil && o.SQL.Replayed >= end })
	standby.mustRun(postgres.Task{Kind: postgres.TaskPromote})

	o := standby.observe()
	if o.Control.Timeline != 1 || o.Control.MinRecoveryTimeline != 2 {
		t.Fatalf("pg_control after the promotion: %+v", o.Control)
	}
	if o.Target == nil || o.Target.Timeline != 2 || len(o.Target.History) != 1 {
		t.Errorf("before the checkpoint, the new timeline is %+v", o.Target)
	}
	standby.mustRun(postgres.Task{Kind: postgres.TaskCheckpoint})
	if o := standby.observe(); o.Target != nil || len(o.History) != 1 {
		t.Errorf("after the checkpoint: target %+v, history %v", o.Target, o.History)
	}
}
