package ha_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/guard"
	"github.com/tanist-ha/tanist/ha/hatest"
	"github.com/tanist-ha/tanist/postgres"
)

// The ttl was made shorter, and the agent died before the leader key was moved: its guard may let
// the server live for as long as the old session. The next run takes the key over with a session
// that is no shorter, and moves it when that guard's time has passed.
func TestTakeOverWithTheLongerSession(t *testing.T) {
	const text = `
me a started -1s
local primary
adopted
lease none
leader a session s0
member a primary running session s0 ttl 60
peer a silent`
	s := situation(t, text+"\nsession none", nil)
	d := ha.Decide(s.Now, &s.View)
	k, ok := d.Do[0].(ha.KeepSession)
	if !ok || k.Request.TTL != time.Minute || k.Request.Member.TanistTTL != 60 {
		t.Fatalf("the session of 60 s is followed by %s", d.Do[0].Name())
	}
	s = situation(t, text, func(_ time.Time, v *ha.View) { v.AskedTTL, v.Store.Member.TanistTTL = time.Minute, 60 })
	d = ha.Decide(s.Now, &s.View)
	a, ok := d.Do[0].(ha.AcquireKey)
	if !ok {
		t.Fatalf("the key is not taken over: %s", d.Reason.Text)
	}
	s.View = ha.Fold(s.Now, s.View, ha.Begun{ID: 5, Sent: s.Now, Action: a})
	if until := s.View.Fence.Until.Sub(s.Now); until < 59*time.Second {
		t.Errorf("the guard of the earlier run may let the server live for 59.3 s, not %s", until)
	}
}

// An acknowledgement from a guard that was lost at the same moment does not count.
func TestAcknowledgementOfALostGuard(t *testing.T) {
	s := situation(t, "me a\nlocal primary\nlease held", nil)
	pm := *s.View.Local.Obs.Postmaster
	order := ha.FenceOrder{
		Postmaster: &pm, At: s.Now, Fast: s.Now.Add(20 * time.Second), Kill: s.Now.Add(29 * time.Second),
	}
	s.View = ha.Fold(s.Now, s.View, ha.Begun{ID: 5, Sent: s.Now, Action: ha.ArmFence{Order: order}})
	s.View = ha.Fold(s.Now, s.View, ha.FenceLost{Loss: ha.FenceLoss{Cause: "killed"}})
	s.View = ha.Fold(s.Now, s.View, ha.FenceArmed{ID: 5, Order: order})
	if s.View.Fence.Armed {
		t.Error("the server counts as guarded")
	}
	if d := ha.Decide(s.Now, &s.View); d.Reason.Rule != "pulse.observe" && d.Reason.Rule != "pulse.fence" {
		t.Errorf("another guard is not armed at once: %s", d.Reason.Text)
	}
}

// An order that is not acknowledged counts as the guard's death: the server is unguarded from then
// on, and stopped 100 ms later.
func TestOrderWithoutAcknowledgement(t *testing.T) {
	s := situation(t, "me a\nlocal primary\nlease held\nfence armed kill +20s", nil)
	order := s.View.Fence.Order
	order.Kill = s.Now.Add(29 * time.Second)
	s.View = ha.Fold(s.Now, s.View, ha.Begun{ID: 5, Sent: s.Now, Action: ha.ArmFence{Order: order}})
	timeout := &ha.Fault{Kind: ha.FaultUnknown, Text: "no answer"}
	s.View = ha.Fold(s.Now, s.View, ha.FenceArmed{ID: 5, Order: order, Fault: timeout})
	if s.View.Fence.Armed || s.View.Fence.Unguarded != s.Now {
		t.Errorf("the fence is %+v", s.View.Fence)
	}
	s.View.Lanes[ha.LaneFence] = ha.Flight{ID: 6, Since: s.Now, Name: "arm fence"}
	s.View.Local.Sent, s.View.Local.Stale = s.Now, false
	assertDecision(t, &hatest.Situation{Now: s.Now.Add(90 * time.Millisecond), View: s.View}, "leader.idle")
	assertDecision(t, &hatest.Situation{Now: s.Now.Add(100 * time.Millisecond), View: s.View},
		"authority.unguarded: demoting self because my server has no guard")
}

// A guard that has fired is counted, and so is a demotion.
func TestFencesAndDemotionsAreCounted(t *testing.T) {
	s := situation(t, "me a\nlocal primary\nlease held\nfence armed", nil)
	s.View = ha.Fold(s.Now, s.View, ha.FenceLost{Loss: ha.FenceLoss{Cause: "it has fired", Fired: true}})
	s.View = ha.Fold(s.Now, s.View, ha.FenceArmed{Order: ha.FenceOrder{At: s.Now}})
	if s.View.Fence.Fired != 1 {
		t.Errorf("the fence has fired %d times", s.View.Fence.Fired)
	}
	stop := ha.RunTask{Task: postgres.Task{Kind: postgres.TaskStop}, Why: ha.WhyDemote}
	s.View = ha.Fold(s.Now, s.View, ha.Begun{ID: 5, Sent: s.Now, Action: stop})
	if s.View.Demotions != 1 {
		t.Errorf("%d demotions", s.View.Demotions)
	}
}

// A guard that has fired is missed only while there is a primary to guard.
func TestStandbyDoesNotMissItsGuard(t *testing.T) {
	for text, want := range map[string]bool{
		"me a\nlocal primary\nlease held\nfence armed": true,
		"me a\nlocal standby\nleader b":                false,
	} {
		s := situation(t, text, nil)
		s.View = ha.Fold(s.Now, s.View, ha.FenceLost{Loss: ha.FenceLoss{Cause: "it has fired", Fired: true}})
		if status := ha.StatusAt(s.Now, &s.View); status.FenceDown != want {
			t.Errorf("%q: the fence is %q, and down is %t", text, status.Fence, !want)
		}
	}
}

// No decision depends on the wall clock. But a machine that was frozen reports the jump, and checks
// at once whether it still leads.
func TestClockJump(t *testing.T) {
	s := situation(t, "me a\nlocal primary\nlease held\nfence armed", nil)
	s.View = ha.Fold(s.Now, s.View, ha.ClockJumped{By: time.Hour})
	if text := s.View.ClockJump.String(); !strings.Contains(text, "jumped ahead by 1h0m0s") {
		t.Error(text)
	}
	s.View = ha.Fold(s.Now, s.View, ha.Begun{ID: 5, Sent: s.Now, Action: ha.Observe{}})
	assertDecision(t, s, "pulse.renew: renewing the leader key")
	back := situation(t, "me a\nlocal primary\nlease held\nfence armed\nbusy observe", nil)
	back.View = ha.Fold(back.Now, back.View, ha.ClockJumped{By: -time.Hour})
	assertDecision(t, back, "pulse.load: the DCS has changed")
}

func TestRefusalOfAFiredGuardEndsWithTheLeadership(t *testing.T) {
	for fired, want := range []bool{true, false} {
		s := situation(t, "me a\nlocal standby\nleader b", func(_ time.Time, v *ha.View) {
			f := &v.Fence
			f.Armed, f.Problem, f.Lost, f.Fired = false, "it has refused", "it has ended", uint64(fired)
		})
		if got := ha.StatusAt(s.Now, &s.View).FenceDown; got != want {
			t.Errorf("after %d firings, FenceDown is %v", fired, got)
		}
	}
}

func TestStandbyReportsGuardThatNeverAnswers(t *testing.T) {
	s := situation(t, "me a\nlocal standby\nleader b", nil)
	for attempt, want := range []bool{false, false, true} {
		s.View.Lanes[ha.LaneFence] = ha.Flight{ID: 5, Since: s.Now, Name: "arm fence"}
		s.View = ha.Fold(s.Now, s.View, ha.FenceArmed{ID: 5, Fault: ha.FenceFaultOf(context.DeadlineExceeded)})
		if status := ha.StatusAt(s.Now, &s.View); status.FenceDown != want {
			t.Errorf("after %d timeouts, the fence is %q, and down is %t", attempt+1, status.Fence, status.FenceDown)
		}
	}
}

// The guard that refuses may be an earlier agent's, whose firing this node has not seen.
func TestStandbyReportsOnlyLastingFenceFailures(t *testing.T) {
	for err, want := range map[error]bool{
		&guard.RefusedError{Why: "it has fired", Fired: true}:               false,
		&guard.RefusedError{Why: "there is no such process any more"}:       false,
		&guard.RefusedError{Why: "/proc hides it", Advice: "remount /proc"}: true,
		context.DeadlineExceeded:                                            false,
		errors.New("no guard could be started"):                             true,
	} {
		s := situation(t, "me a\nlocal standby\nleader b", nil)
		s.View.Lanes[ha.LaneFence] = ha.Flight{ID: 5, Since: s.Now, Name: "arm fence"}
		s.View = ha.Fold(s.Now, s.View, ha.FenceArmed{ID: 5, Fault: ha.FenceFaultOf(err)})
		status := ha.StatusAt(s.Now, &s.View)
		if status.FenceDown != want || strings.Contains(status.Fence, err.Error()) != want {
			t.Errorf("after %q, the fence is %q, and down is %t", err, status.Fence, status.FenceDown)
		}
	}
}
