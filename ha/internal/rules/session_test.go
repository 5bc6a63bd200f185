package rules

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/ha/internal/state"
)

// TestRenewalTimeoutAfterAuthorityEnds checks that a renewal gets a third of the remaining
// authority. After that it may take as long as the store needs, on ZooKeeper more than a tick. With
// only 0.2 s for each renewal, a cluster would not recover after its ensemble had lost its
// majority.
func TestRenewalTimeoutAfterAuthorityEnds(t *testing.T) {
	sent := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	v := &state.View{
		Settings: settings.DefaultSettings(),
		Lease:    state.Lease{State: state.LeaseHeld, Auth: state.Authority{Sent: sent, TTL: 30 * time.Second}},
	}
	rule := v.Budget().Rule
	for _, tc := range []struct{ after, want time.Duration }{
		{-12 * time.Second, 4 * time.Second},
		{-3 * time.Second, time.Second},
		{-300 * time.Millisecond, 200 * time.Millisecond},
		{0, 200 * time.Millisecond},
		{2500 * time.Millisecond, 2500 * time.Millisecond},
		{time.Hour, 3 * time.Second},
	} {
		now := rule.Add(tc.after)
		if got := Deadline(now, v, state.RenewKey{}).Sub(now); got != tc.want {
			t.Errorf("%v after the rules' time a renewal gets %v, want %v", tc.after, got, tc.want)
		}
	}
}

// TestSlowRenewalGetsEnoughTime checks that a renewal that always takes two seconds gets them, and
// a quarter more, while enough authority remains. Other requests do not. Two such renewals fit into
// the authority, even if it is only as long as five of them (safety 2.4).
func TestSlowRenewalGetsEnoughTime(t *testing.T) {
	sent := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	v := &state.View{
		Settings: settings.DefaultSettings(),
		Session:  state.SessionView{Pace: dcs.Pace{Takes: 2 * time.Second}},
		Lease:    state.Lease{State: state.LeaseHeld, Auth: state.Authority{Sent: sent, TTL: 30 * time.Second}},
	}
	rule := v.Budget().Rule
	for _, tc := range []struct {
		after  time.Duration
		action state.Action
		want   time.Duration
	}{
		{-12 * time.Second, state.RenewKey{}, 4 * time.Second},
		{-3 * time.Second, state.RenewKey{}, 2500 * time.Millisecond},
		{-3 * time.Second, state.AcquireKey{}, 2500 * time.Millisecond},
		{-3 * time.Second, state.LoadCluster{}, time.Second},
		{-1800 * time.Millisecond, state.RenewKey{}, 1800 * time.Millisecond},
		{0, state.RenewKey{}, 2500 * time.Millisecond},
		{time.Hour, state.RenewKey{}, 3 * time.Second},
	} {
		now := rule.Add(tc.after)
		if got := Deadline(now, v, tc.action).Sub(now); got != tc.want {
			t.Errorf("%v after the rules' time %s gets %v, want %v", tc.after, tc.action.Name(), got, tc.want)
		}
	}
	v.Settings.RetryTimeout = time.Second
	if now := rule.Add(-time.Minute); Deadline(now, v, state.RenewKey{}).Sub(now) != 2500*time.Millisecond {
		t.Errorf("a short retry_timeout leaves a renewal %v", Deadline(now, v, state.RenewKey{}).Sub(now))
	}
	v.Lease.Auth.TTL = 10 * time.Second
	b := v.Budget()
	if room := b.Rule.Sub(sent.Add(b.Period)); room < 2*2500*time.Millisecond {
		t.Errorf("behind a period of %v there is room for %v, which is less than two renewals", b.Period, room)
	}
}

// TestRenewalAsOftenAsTheStoreAsks checks that the period of renewals is no longer than what the
// store asks for (safety 2.3).
func TestRenewalAsOftenAsTheStoreAsks(t *testing.T) {
	v := &state.View{
		Settings: settings.DefaultSettings(),
		Session:  state.SessionView{Pace: dcs.Pace{Every: 3750 * time.Millisecond}},
		Lease:    state.Lease{State: state.LeaseHeld, Auth: state.Authority{TTL: 15 * time.Second}},
	}
	if got := v.Budget().Period; got != 3750*time.Millisecond {
		t.Errorf("renewed every %v", got)
	}
	v.Settings.LoopWait = 2 * time.Second
	if got := v.Budget().Period; got != 2*time.Second {
		t.Errorf("renewed every %v with a loop_wait of 2 s", got)
	}
}

// TestReadDatesAuthorityFromAProof checks that a keepalive alone is no proof, because a deposed
// leader of the store may have answered it. A leader key that a read shows as ours gives authority
// from the opening of the session, or from its last confirmation (safety 1.4, 2.1).
func TestReadDatesAuthorityFromAProof(t *testing.T) {
	opened := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	v := state.View{Self: state.Self{Name: "a"}, Settings: settings.DefaultSettings()}
	at := func(d time.Duration) time.Time { return opened.Add(d) }
	kept := func(d time.Duration) {
		v = state.Fold(at(d), v, state.SessionKept{Sent: at(d), Alive: dcs.Alive{Session: "s1", TTL: 30 * time.Second}})
	}
	mine := dcs.Cluster{Leader: &dcs.Leader{Name: "a", Meta: dcs.Meta{Session: "s1", Created: 7}}}
	kept(0)
	kept(10 * time.Second)
	v = state.Fold(at(11*time.Second), v, state.Loaded{Sent: at(11 * time.Second), Cluster: mine})
	if !v.HoldsKey() || !v.Lease.Unconfirmed || !v.Lease.Auth.Sent.Equal(opened) {
		t.Errorf("dated from %v, not from the opening of the session: %+v", v.Lease.Auth.Sent, v.Lease)
	}
	v = state.Fold(at(13*time.Second), v, state.Renewed{
		Sent: at(12 * time.Second),
		Held: dcs.Held{Leader: mine.Leader.Meta, TTL: 30 * time.Second},
	})
	kept(20 * time.Second)
	if got := v.SessionAuthority().Sent; !got.Equal(at(12 * time.Second)) {
		t.Errorf("the session is proven as of %v, not as of the confirmation", got)
	}
}

// TestShorterSessionEndsTheAuthorityEarlier covers a session that moves to a server of the store
// that grants it less time. If the renewal achieved nothing else, our authority becomes shorter.
func TestShorterSessionEndsTheAuthorityEarlier(t *testing.T) {
	sent := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	v := state.View{
		Settings: settings.DefaultSettings(),
		Lease:    state.Lease{State: state.LeaseHeld, Auth: state.Authority{Sent: sent, TTL: 30 * time.Second}},
	}
	v = state.Fold(sent.Add(9*time.Second), v, state.Renewed{
		Sent:  sent.Add(8 * time.Second),
		Held:  dcs.Held{TTL: 20 * time.Second},
		Fault: &state.Fault{Kind: state.FaultUnknown, Text: "timeout"},
	})
	if want := (state.Authority{Sent: sent, TTL: 20 * time.Second}); v.Lease.Auth != want {
		t.Errorf("authority %+v, want %+v", v.Lease.Auth, want)
	}
}

// TestSessionOutlastsTheGuard checks that the ttl goes from 60 s to 5 s while a guard lets the
// server live for 50 s more. Whatever we know of the leader key, it may be bound to our session.
func TestSessionOutlastsTheGuard(t *testing.T) {
	now := time.Unix(1000, 0)
	for _, lease := range []state.LeaseState{state.LeaseNone, state.LeaseDoubt, state.LeaseHeld, state.LeasePromised} {
		v := state.View{Settings: settings.DefaultSettings(), AskedTTL: time.Minute, TookOver: true}
		v.Settings.TTL, v.Lease.State, v.Fence.Until = 5*time.Second, lease, now.Add(50*time.Second)
		for after, want := range map[time.Duration]time.Duration{
			0:                time.Minute,
			45 * time.Second: time.Minute,
			50 * time.Second: 5 * time.Second,
		} {
			if got := keepSession(now.Add(after), &v).Request.TTL; got != want {
				t.Errorf("lease %q, after %v: asks for a session of %v, want %v", lease, after, got, want)
			}
		}
	}
}

// TestRulesComeBeforeTheGuard checks that while the session is still that of the longer ttl, the
// guard must not fire before the rules have asked the other members, or have demoted.
func TestRulesComeBeforeTheGuard(t *testing.T) {
	now := time.Unix(1000, 0)
	v := state.View{Settings: settings.DefaultSettings(), AskedTTL: 30 * time.Second}
	v.Settings.TTL, v.Lease.State = 5*time.Second, state.LeaseHeld
	old := state.Authority{Sent: now.Add(-24 * time.Second), TTL: v.AskedTTL}
	v.Fence.Order = state.NewBudget(old, time.Second).Order()
	v = state.Fold(now, v, state.Renewed{Sent: now, Held: dcs.Held{TTL: v.AskedTTL}})
	o := fenceOrder(now, &v)
	if !nextFailsafeRound(&v).Before(o.Fast) || !v.Budget().Rule.Before(o.Fast) {
		t.Errorf("the guard fires after %v, the members are asked after %v",
			o.Fast.Sub(now), nextFailsafeRound(&v).Sub(now))
	}
	if o.Kill.After(v.Fence.Order.Kill) || !fenceFiresEarly(&v, o) {
		t.Errorf("the guard knows %+v, and is not told of %+v", v.Fence.Order, o)
	}
}
