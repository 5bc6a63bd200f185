package state

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// The agent's start would collide with that of pg_ctl restart, and cost the leader its key.
func TestStopThatWasTakenOverLeavesTimeForARestart(t *testing.T) {
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	for _, tt := range []struct {
		why          Why
		clean, waits bool
	}{{WhyOutside, true, true}, {WhyOutside, false, false}, {WhyRestart, true, false}} {
		v := &View{}
		stop := RunTask{Task: postgres.Task{Kind: postgres.TaskStop}, Why: tt.why}
		v.Apply(now, Begun{ID: 1, Sent: now, Action: stop})
		v.Apply(now, TaskDone{ID: 1, Outcome: postgres.Outcome{Clean: tt.clean}})
		if v.Local.Halted.Equal(now) != tt.waits {
			t.Errorf("%+v: halted at %v", tt, v.Local.Halted)
		}
	}
}
