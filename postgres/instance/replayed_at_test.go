package instance

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// TestTimeOfLastReplayedCommit checks the fact from which the start of an outage is estimated.
func TestTimeOfLastReplayedCommit(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	b := standbyOf(t, a, "b")
	before := time.Now()
	a.sql("create table public.committed ()")
	after := time.Now()
	o := b.eventually("the commit is replayed", func(o postgres.Observation) bool {
		return o.SQL != nil && o.SQL.ReplayedAt != nil && o.SQL.ReplayedAt.After(before)
	})
	if at := *o.SQL.ReplayedAt; at.After(after) {
		t.Errorf("the standby shows %s for a commit before %s", at, after)
	}
	b.mustRun(postgres.Task{Kind: postgres.TaskPromote})
	if o := b.observe(); o.SQL == nil || o.SQL.ReplayedAt != nil {
		t.Errorf("after the promotion: %+v", o.SQL)
	}
}
