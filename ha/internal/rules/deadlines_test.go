package rules

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/ha/internal/state"
)

// lateLeader has left until it demotes, and was a second late for that many steps.
func lateLeader(left time.Duration, steps int) (time.Time, *state.View) {
	sent := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	v := &state.View{
		Settings: settings.DefaultSettings(),
		Lease:    state.Lease{State: state.LeaseHeld, Auth: state.Authority{Sent: sent, TTL: 30 * time.Second}},
	}
	now := v.Budget().Rule.Add(-left)
	v.Internal.Delays = state.Delays{IsKept: true, Due: now.Add(-time.Second)}
	for range steps {
		v.Internal.Delays.NoteStep(now)
	}
	return now, v
}

func TestTimeoutsOfALeaderShortOfCPU(t *testing.T) {
	const s = time.Second
	for name, c := range map[string]struct {
		action     state.Action
		lateSteps  int
		left, want time.Duration
	}{
		"two pauses change nothing":         {state.RenewKey{}, 2, 6 * s, 2 * s},
		"a renewal leaves half of the time": {state.RenewKey{}, 3, 14 * s, 7 * s},
		"retry_timeout is the limit":        {state.RenewKey{}, 3, 24 * s, 10 * s},
		"a failsafe round leaves half":      {state.AskFailsafe{}, 3, 8 * s, 4 * s},
		"a read gets no more":               {state.LoadCluster{}, 3, 6 * s, 2 * s},
		"the fence gets no more":            {state.ArmFence{}, 3, 14 * s, s},
	} {
		now, v := lateLeader(c.left, c.lateSteps)
		if got := Deadline(now, v, c.action).Sub(now); got != c.want {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
		if extra := cpuAllowance(now.Add(2*time.Minute), v); extra != 0 {
			t.Errorf("%s: requests still get %v more after two minutes", name, extra)
		}
	}
}

// A slow request makes the client change its endpoint, and the new watch begins with a hint.
func TestHintCancelsARenewalLaterWhenShortOfCPU(t *testing.T) {
	for steps, cancels := range map[int]bool{0: true, 3: false} {
		now, v := lateLeader(10*time.Second, steps)
		request := &v.Lanes[state.LaneStore]
		request.ID, request.Since, v.Store.LeaderHint = 1, now.Add(-time.Second), now
		if got := pulseHung(now, v).matched; got != cancels {
			t.Errorf("after %d late steps: cancelled is %t", steps, got)
		}
	}
}

func TestOneLongPauseDoesNotSetTheAllowance(t *testing.T) {
	now, v := lateLeader(time.Second, 3)
	want := cpuAllowance(now, v)
	now = now.Add(20 * time.Second)
	v.Internal.Delays.NoteStep(now)
	if got := cpuAllowance(now, v); got != want {
		t.Errorf("%v, want %v as before", got, want)
	}
}
