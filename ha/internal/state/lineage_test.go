package state

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// The leader was still being promoted at the first query, and has responded since. A standby that
// is stopped for a rewind must query it again, however long ago that was. If it started without the
// result, and the archive has the leader's history, PostgreSQL would exit each time.
func TestLineageResponseResetsFailedAttempts(t *testing.T) {
	var v View
	now := time.Unix(1e9, 0)
	answer := func(inRecovery bool) {
		now = now.Add(time.Second)
		outcome := postgres.Outcome{Lineage: &postgres.Lineage{InRecovery: inRecovery}}
		foldLineage(now, &v, 0, TaskDone{Outcome: outcome})
	}
	answer(true)
	first := now
	answer(true)
	if !v.Rejoin.First.Equal(first) || v.Rejoin.Tries != 2 {
		t.Errorf("asked in vain %d times since %v, want 2 since %v", v.Rejoin.Tries, v.Rejoin.First, first)
	}
	answer(false)
	if !v.Rejoin.First.IsZero() || v.Rejoin.Tries != 0 {
		t.Errorf("it has answered, and counts as silent since %v", v.Rejoin.First)
	}
}
