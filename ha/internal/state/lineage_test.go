package state

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// TestAnswerEndsTheWaitForOne: a leader that was still being promoted when it was asked first has
// answered since. A standby that is stopped to be rewound asks once more, however long ago that
// was: started without the answer, with an archive that has the leader's history, PostgreSQL would
// end each time.
func TestAnswerEndsTheWaitForOne(t *testing.T) {
	var v View
	now := time.Unix(1e9, 0)
	answer := func(inRecovery bool) {
		now = now.Add(time.Second)
		foldLineage(now, &v, 0, TaskDone{Outcome: postgres.Outcome{Lineage: &postgres.Lineage{InRecovery: inRecovery}}})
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
