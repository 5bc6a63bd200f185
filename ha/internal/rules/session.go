package rules

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
)

// nextRenewal is when the next renewal is due.
func nextRenewal(now time.Time, v *state.View) time.Time {
	switch at := v.ClockJump.At; {
	case !v.Lease.RenewFailed.IsZero():
		return v.Lease.RenewFailed.Add(state.RetryInterval)
	case v.Lease.Unconfirmed && !v.Lease.Giving:
		return v.Lease.Since
	case v.ClockJump.By > 0 && v.Lease.Auth.Sent.Before(at):
		return at // the machine may have been frozen
	}
	next := earliest(v.Lease.Auth.Sent.Add(v.Budget().Period), omittedStatusDueAt(now, v))
	if at := ttlChangeAllowedAt(v); v.Settings.TTL != v.AskedTTL && at.Before(next) {
		return at
	}
	return next
}

// omittedStatusDueAt is when a renewal must write the /status that the last request for authority
// left out; zero if there is none. /status bounds the loss in a failover, and would else fall
// behind by another ttl each time. The delay grows while the store takes no writes.
func omittedStatusDueAt(now time.Time, v *state.View) time.Time {
	l := &v.Lease
	if !l.Internal.StatusOmitted || l.Giving || v.IsPositionOld(now) || leaderStatus(now, v) == nil {
		return time.Time{}
	}
	if l.Internal.StatusFailures <= 1 {
		return l.Auth.Sent
	}
	return l.Auth.Sent.Add(state.RetryInterval << min(l.Internal.StatusFailures, 16))
}

// ttlChangeAllowedAt is when the leader key may move to a session with the current ttl. The guard's
// deadlines only grow, so under a shorter session it could let the server outlive the key.
// fenceOrder therefore gives it no more time than the shorter session would allow, and the move
// waits until that exceeds the guard's present deadline.
func ttlChangeAllowedAt(v *state.View) time.Time {
	if v.Settings.TTL >= v.AskedTTL || v.Fence.Until.IsZero() {
		return time.Time{}
	}
	// A moment later, so that the fence gets the shorter session's deadlines at once. Those of a
	// long session begin earlier (failsafe seed 240).
	budget := state.NewBudget(state.Authority{TTL: v.Settings.TTL}, v.Settings.LoopWait)
	return v.Fence.Until.Add(time.Millisecond - budget.Kill.Sub(time.Time{}))
}

func renewAction(now time.Time, v *state.View) state.RenewKey {
	ttl := sessionTTL(now, v)
	r := dcs.Renew{
		Leader:   v.Lease.Leader,
		TTL:      ttl,
		Status:   leaderStatus(now, v),
		Member:   Member(v),
		Failsafe: failsafeKeyUpdate(v),
	}
	r.Member.TanistTTL = ceilSeconds(ttl)
	if v.Session.Pace.Recorded {
		r.StopsWithin = guardStopsWithin(now, v)
	}
	r.Publish = renewalPublishes(now, v, r.Member)
	if !v.Lease.RenewFailed.IsZero() {
		r.Status, r.Publish = nil, false // a store that takes no writes may still prove that the key is ours
	}
	return state.RenewKey{Request: r}
}

// guardStopsWithin is how long our server may write without another renewal, even if this agent
// dies. It is 0 if nothing would stop the server. A guard's deadline never moves earlier, so it may
// still be that of a longer ttl, of failsafe mode, or of the previous agent (safety 3.14).
func guardStopsWithin(now time.Time, v *state.View) time.Duration {
	if !v.Self.Fenced || !v.Pause.Read.IsZero() || v.MayWrite() && !v.IsGuarded() {
		return 0
	}
	inherited := state.NewBudget(state.Authority{Sent: v.Self.Started, TTL: v.LongestTTL(now)}, v.Settings.LoopWait)
	drift := inherited.End.Sub(inherited.Kill)
	return latest(v.Fence.Until.Add(drift), v.Lease.Auth.End(), inherited.End, now.Add(drift)).Sub(now)
}

// renewalPublishes reports whether the renewal also writes the member key, which saves a request.
// It does so for any change, and for a new position one loop before that would be published by
// itself. Where renewals run back to back (ZooKeeper with a ttl of a few ticks), there is no other
// time for it.
func renewalPublishes(now time.Time, v *state.View, m dcs.MemberData) bool {
	s := &v.Store
	switch {
	case !s.MemberFailed.IsZero() && v.Before(now, s.MemberFailed.Add(storeRetryInterval(now, v))):
		return false // a failed publish must not block renewal
	case s.MemberAt.IsZero():
		return true
	}
	return !sameMember(&m, &s.Member, v.Before(now, s.MemberAt.Add(positionPublishInterval(v)-v.Settings.LoopWait)))
}

// keepSession is the request that renews our session with the wanted ttl.
func keepSession(now time.Time, v *state.View) state.KeepSession {
	r := dcs.KeepAlive{TTL: sessionTTL(now, v), Member: Member(v)}
	r.Member.TanistTTL = ceilSeconds(r.TTL)
	return state.KeepSession{Request: r}
}

// sessionTTL is the ttl to ask for. The session must outlast the guard's deadline, or another
// member could lead while our server still writes (safety 1.3 and 5.6). So a takeover keeps the ttl
// of the earlier run, and no session becomes shorter before ttlChangeAllowedAt. That also holds
// while it is unknown whether the key is ours.
func sessionTTL(now time.Time, v *state.View) time.Duration {
	switch {
	case !v.HoldsKey() && !v.TookOver && v.IsKeyFromEarlierRun():
		return max(v.Settings.TTL, publishedTTL(v, v.Self.Name))
	case v.Before(now, ttlChangeAllowedAt(v)):
		return v.AskedTTL
	}
	return v.Settings.TTL
}

// publishedTTL is the session ttl that a member publishes in its key, or 0.
func publishedTTL(v *state.View, name string) time.Duration {
	m := v.Store.Cluster.Member(name)
	if m == nil {
		return 0
	}
	return time.Duration(min(m.Data.TanistTTL, maxPublishedTTL)) * time.Second
}

// maxPublishedTTL caps the ttl that is read from a member key, in seconds.
const maxPublishedTTL = 24 * 3600

func sessionPeriod(v *state.View) time.Duration { return min(v.Settings.LoopWait, v.Settings.TTL/3) }

// storeRetryInterval is the backoff after a failed request to the store: short at first, half a
// second in a long outage.
func storeRetryInterval(now time.Time, v *state.View) time.Duration {
	if v.Before(now, v.Store.FailedAt.Add(2*time.Second)) {
		return state.RetryInterval
	}
	return 5 * state.RetryInterval
}

// renewFirst waits for a renewal when too little authority is left to start or promote a server
// (safety 1.4 and section 4).
func renewFirst(now time.Time, v *state.View) Verdict {
	b := v.Budget()
	hasTime := v.Before(now, v.Lease.Auth.Sent.Add(v.Lease.Auth.TTL/2)) && v.Before(now, b.Rule.Add(-b.Stop))
	if hasTime && !v.Lease.Unconfirmed {
		return pass("enough of the leader lease is left")
	}
	return act("too little of the leader lease is left: renewing it first", renewAction(now, v))
}

// positionPublishInterval is how old the position in the member key may get. A leader also writes
// its position to /status with each renewal.
func positionPublishInterval(v *state.View) time.Duration {
	if v.Lease.State == state.LeaseHeld {
		return 6 * v.Settings.LoopWait
	}
	return v.Settings.LoopWait
}
