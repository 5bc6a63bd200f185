package rules

import (
	"time"

	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// Times of the fence (safety 5.6 and 5.7).
const (
	rearmTime  = 100 * time.Millisecond // a writable server whose fence was lost is guarded again by then, or demoted
	rearmPause = 20 * time.Millisecond  // between two attempts to arm a fence for a server that nobody guards
)

// armTimeout is how long the fence may take to acknowledge: half of what is left until the one that
// is armed ends the server, so that there is time for another one.
func armTimeout(now time.Time, v *state.View) time.Duration {
	if f := &v.Fence; v.IsGuarded() && f.Armed {
		return min(fenceTimeout, max(f.Order.Fast.Sub(now)/2, rearmPause))
	}
	return fenceTimeout
}

// armed reports whether the server is guarded until the end of our authority as it was confirmed
// last.
func armed(now time.Time, v *state.View) bool {
	return !v.Self.Fenced || (v.IsGuarded() && !order(now, v).Kill.After(v.Fence.Order.Kill))
}

// guardBy is when a server that may write and that nobody guards is demoted: soon if its fence was
// lost, before the next renewal is relied on and within the rules' time from the agent's start if
// it was found or promoted by somebody else.
func guardBy(v *state.View) time.Time {
	since := v.Fence.Unguarded
	if v.Fence.Lost != "" {
		return since.Add(rearmTime)
	}
	if v.Lease.Since.After(since) {
		since = v.Lease.Since
	}
	by := since.Add(v.Budget().Period)
	if g := grace(v); g.After(since) && g.Before(by) {
		return g
	}
	return by
}

// fencePause is the time between two attempts to tell the fence something.
func fencePause(v *state.View) time.Duration {
	if v.Fence.Unguarded.IsZero() {
		return state.RetryInterval
	}
	return rearmPause
}

// harmless reports whether a look that is younger than all we have begun shows the server down, or
// in recovery with no promotion asked of it (safety 5.5).
func harmless(v *state.View) bool {
	o := &v.Local.Obs
	switch {
	case v.IsFinishingShutdown() && v.Fence.Order.Postmaster != nil:
		return true // it accepts no clients, and may take its time: its guard would end it
	case v.Fence.Order.Postmaster == nil && v.HoldsKey() && !startFailed(v):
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

// startFailed reports whether the start that the fence was armed for has ended without a server:
// what it left, the fence sweeps.
func startFailed(v *state.View) bool {
	l := v.LastResult(postgres.TaskStart)
	return l != nil && l.Task.AsPrimary && l.Fault != nil && !l.At.Before(v.Fence.Order.At)
}

// order is what the fence has to know now.
func order(now time.Time, v *state.View) state.FenceOrder {
	a := v.WatchdogBoundedAuthority()
	if v.Settings.TTL > 0 {
		a.TTL = min(a.TTL, v.Settings.TTL)
	}
	o := state.NewBudget(a, v.Settings.LoopWait).Order()
	o.Postmaster, o.At = v.Local.Obs.Postmaster, now
	return o
}

// firesEarly reports whether the guard would send its first signal earlier than o says. That
// happens after the ttl was reduced: an order for the longer ttl leaves more time between the first
// signal and the kill.
func firesEarly(v *state.View, o state.FenceOrder) bool {
	told := v.Fence.Order.Fast
	return v.Settings.TTL < v.AskedTTL && !told.IsZero() && told.Before(o.Fast)
}

// arm tells the fence until when we hold authority, before anything may write.
func arm(now time.Time, v *state.View) Verdict {
	if d := renewFirst(now, v); d.matched {
		return d
	}
	return act("arming the fence before the server can accept writes", state.ArmFence{Order: order(now, v)})
}

// fenceTries is how often a fence is armed in vain before the leader key is given up.
const fenceTries = 3
