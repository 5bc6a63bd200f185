package rules

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/ha/internal/state"
)

// TestSessionOutlastsTheGuard: the ttl goes from 60 s to 5 s while a guard lets the server live for
// 50 s more. Whatever we know of the leader key, it may be bound to our session.
func TestSessionOutlastsTheGuard(t *testing.T) {
	now := time.Unix(1000, 0)
	for _, lease := range []state.LeaseState{state.LeaseNone, state.LeaseDoubt, state.LeaseHeld, state.LeasePromised} {
		v := state.View{Settings: settings.DefaultSettings(), AskedTTL: time.Minute, TookOver: true}
		v.Settings.TTL, v.Lease.State, v.Fence.Until = 5*time.Second, lease, now.Add(50*time.Second)
		for after, want := range map[time.Duration]time.Duration{0: time.Minute, 45 * time.Second: time.Minute, 50 * time.Second: 5 * time.Second} {
			if got := keepSession(now.Add(after), &v).Request.TTL; got != want {
				t.Errorf("lease %q, after %v: asks for a session of %v, want %v", lease, after, got, want)
			}
		}
	}
}

// TestRulesComeBeforeTheGuard: while the session is still that of the longer ttl, the guard must
// not fire before the rules have asked the other members, or have demoted.
func TestRulesComeBeforeTheGuard(t *testing.T) {
	now := time.Unix(1000, 0)
	v := state.View{Settings: settings.DefaultSettings(), AskedTTL: 30 * time.Second}
	v.Settings.TTL, v.Lease.State = 5*time.Second, state.LeaseHeld
	v.Fence.Order = state.NewBudget(state.Authority{Sent: now.Add(-24 * time.Second), TTL: v.AskedTTL}, time.Second).Order()
	v = state.Fold(now, v, state.Renewed{Sent: now, Held: dcs.Held{TTL: v.AskedTTL}})
	o := order(now, &v)
	if !failsafeAt(&v).Before(o.Fast) || !v.Budget().Rule.Before(o.Fast) {
		t.Errorf("the guard fires after %v, the members are asked after %v", o.Fast.Sub(now), failsafeAt(&v).Sub(now))
	}
	if o.Kill.After(v.Fence.Order.Kill) || !firesEarly(&v, o) {
		t.Errorf("the guard knows %+v, and is not told of %+v", v.Fence.Order, o)
	}
}
