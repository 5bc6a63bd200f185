package ha

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
)

// TestSessionOutlastsTheGuard: the ttl goes from 60 s to 5 s while a guard lets the server live for 50 s more. Whatever we know of the
// leader key, it may be bound to our session.
func TestSessionOutlastsTheGuard(t *testing.T) {
	now := time.Unix(1000, 0)
	for _, state := range []LeaseState{LeaseNone, LeaseDoubt, LeaseHeld, LeasePromised} {
		v := View{Settings: DefaultSettings(), AskedTTL: time.Minute, TookOver: true}
		v.Settings.TTL, v.Lease.State, v.Fence.Until = 5*time.Second, state, now.Add(50*time.Second)
		for after, want := range map[time.Duration]time.Duration{0: time.Minute, 45 * time.Second: time.Minute, 50 * time.Second: 5 * time.Second} {
			if got := v.keepSession(now.Add(after)).Request.TTL; got != want {
				t.Errorf("lease %q, after %v: asks for a session of %v, want %v", state, after, got, want)
			}
		}
	}
}

// TestRulesComeBeforeTheGuard: while the session is still that of the longer ttl, the guard must not fire before the rules have asked the
// other members, or have demoted.
func TestRulesComeBeforeTheGuard(t *testing.T) {
	now := time.Unix(1000, 0)
	v := View{Settings: DefaultSettings(), AskedTTL: 30 * time.Second}
	v.Settings.TTL, v.Lease.State = 5*time.Second, LeaseHeld
	v.Fence.Order = NewBudget(Authority{Sent: now.Add(-24 * time.Second), TTL: v.AskedTTL}, time.Second).Order()
	v = Fold(now, v, Renewed{Sent: now, Held: dcs.Held{TTL: v.AskedTTL}})
	o := v.order(now)
	if !v.failsafeAt().Before(o.Fast) || !v.budget().Rule.Before(o.Fast) {
		t.Errorf("the guard fires after %v, the members are asked after %v", o.Fast.Sub(now), v.failsafeAt().Sub(now))
	}
	if o.Kill.After(v.Fence.Order.Kill) || !v.firesEarly(o) {
		t.Errorf("the guard knows %+v, and is not told of %+v", v.Fence.Order, o)
	}
}
