package rules

import (
	"time"

	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// rearmTimeout is the time to arm a lost fence again before a writable server is demoted (safety
// 5.7).
const rearmTimeout = 100 * time.Millisecond

// isFenceArmed reports whether the server is guarded until the last confirmed end of our authority.
func isFenceArmed(now time.Time, v *state.View) bool {
	return !v.Self.Fenced || (v.IsGuarded() && !fenceOrder(now, v).Kill.After(v.Fence.Order.Kill))
}

// unguardedDeadline is when an unguarded server that may write is demoted. That is soon if its
// fence was lost. If the server was found running or was promoted by hand, it is within one renewal
// period, and no later than adoptionDeadline.
func unguardedDeadline(v *state.View) time.Time {
	if v.Fence.Lost != "" {
		return v.Fence.Unguarded.Add(rearmTimeout)
	}
	since := latest(v.Fence.Unguarded, v.Lease.Since)
	by := since.Add(v.Budget().Period)
	if g := adoptionDeadline(v); g.After(since) && g.Before(by) {
		return g
	}
	return by
}

// fenceRetryInterval is the interval between attempts to arm or disarm the fence.
func fenceRetryInterval(v *state.View) time.Duration {
	if v.Fence.Unguarded.IsZero() {
		return state.RetryInterval
	}
	return rearmInterval
}

// canDisarmFence reports whether an observation newer than all our actions shows the server down,
// or in recovery with no promotion requested (safety 5.5).
func canDisarmFence(v *state.View) bool {
	o := &v.Local.Obs
	switch {
	case v.IsFinishingShutdown() && v.Fence.Order.Postmaster != nil:
		return true // it accepts no clients and may take long, so the guard must not kill it
	case v.Fence.Order.Postmaster == nil && v.HoldsKey() && !fencedStartFailed(v):
		return false // it is armed for the server that is about to be started
	case v.MayWrite() || v.Task != nil || v.Local.Stale || !v.Local.Sent.After(v.Fence.Order.At):
		return false
	case observedBeforeTask(v):
		return false
	case v.HoldsKey() && !v.Local.Sent.After(v.Fence.Answered):
		return false // it was armed for a promotion, which begins now
	case o.Postmaster != nil:
		return o.SQL != nil && o.SQL.InRecovery
	}
	return true // the fence refuses if the server lives
}

// fencedStartFailed reports whether the start that the fence was armed for has ended without a
// server. The fence kills any leftover processes.
func fencedStartFailed(v *state.View) bool {
	l := v.LastResult(postgres.TaskStart)
	return l != nil && l.Task.AsPrimary && l.Fault != nil && !l.At.Before(v.Fence.Order.At)
}

// fenceOrder computes the deadlines that the fence should have now.
func fenceOrder(now time.Time, v *state.View) state.FenceOrder {
	a := v.WatchdogBoundedAuthority()
	if v.Settings.TTL > 0 {
		a.TTL = min(a.TTL, v.Settings.TTL)
	}
	o := state.NewBudget(a, v.Settings.LoopWait).Order()
	o.Postmaster, o.At = v.Local.Obs.Postmaster, now
	return o
}

// fenceFiresEarly reports whether the guard would send its first signal earlier than o says. That
// happens after the ttl was reduced: an order for the longer ttl leaves more time between the first
// signal and the kill.
func fenceFiresEarly(v *state.View, o state.FenceOrder) bool {
	armedFor := v.Fence.Order.Fast
	return v.Settings.TTL < v.AskedTTL && !armedFor.IsZero() && armedFor.Before(o.Fast)
}
