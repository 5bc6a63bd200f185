package ha

import (
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// Times of the fence (safety 5.6 and 5.7).
const (
	rearmTime  = 100 * time.Millisecond // a writable server whose fence was lost is guarded again by then, or demoted
	rearmPause = 20 * time.Millisecond  // between two attempts to arm a fence for a server that nobody guards
)

// guarded reports whether the fence has acknowledged an order for the server that runs here, or for the one that is about to be started if none
// does. An order for a postmaster that has died is none for its successor. A node without a fence has nobody to ask.
func (v *View) guarded() bool {
	f, pm := &v.Fence, v.Local.Obs.Postmaster
	switch {
	case !v.Self.Fenced:
		return true
	case !f.Armed || f.Dismissed:
		return false
	case f.Order.Postmaster == nil:
		return pm == nil || v.startsAsPrimary()
	}
	return pm != nil && *pm == *f.Order.Postmaster
}

// startsAsPrimary reports whether a server is being started that will be writable: the fence knows it by its process, we perhaps not yet.
func (v *View) startsAsPrimary() bool {
	return v.Task != nil && v.Task.Task.Kind == postgres.TaskStart && v.Task.Task.AsPrimary
}

// armTimeout is how long the fence may take to acknowledge: half of what is left until the one that is armed ends the server, so that there is
// time for another one.
func (v *View) armTimeout(now time.Time) time.Duration {
	if f := &v.Fence; v.guarded() && f.Armed {
		return min(fenceTimeout, max(f.Order.Fast.Sub(now)/2, rearmPause))
	}
	return fenceTimeout
}

// armed reports whether the server is guarded until the end of our authority as it was confirmed last.
func (v *View) armed(now time.Time) bool {
	return !v.Self.Fenced || (v.guarded() && !v.order(now).Kill.After(v.Fence.Order.Kill))
}

// guardBy is when a server that may write and that nobody guards is demoted: soon if its fence was lost, before the next renewal is relied
// on and within the rules' time from the agent's start if it was found or promoted by somebody else.
func (v *View) guardBy() time.Time {
	since := v.Fence.Unguarded
	if v.Fence.Lost != "" {
		return since.Add(rearmTime)
	}
	if v.Lease.Since.After(since) {
		since = v.Lease.Since
	}
	by := since.Add(v.budget().Period)
	if g := v.grace(); g.After(since) && g.Before(by) {
		return g
	}
	return by
}

// fencePause is the time between two attempts to tell the fence something.
func (v *View) fencePause() time.Duration {
	if v.Fence.Unguarded.IsZero() {
		return retry
	}
	return rearmPause
}

// harmless reports whether a look that is younger than all we have begun shows the server down, or in recovery with no promotion asked of
// it (safety 5.5).
func (v *View) harmless() bool {
	o := &v.Local.Obs
	switch {
	case v.finishing() && v.Fence.Order.Postmaster != nil:
		return true // it accepts no clients, and may take its time: its guard would end it
	case v.Fence.Order.Postmaster == nil && v.holds() && !v.startFailed():
		return false // it is armed for the server that is about to be started
	case v.mayWrite() || v.Task != nil || v.Local.Stale || !v.Local.Sent.After(v.Fence.Order.At):
		return false
	case v.observedBeforeTask():
		return false
	case v.holds() && !v.Local.Sent.After(v.Fence.Answered):
		return false // it was armed for a promotion, which begins now
	case o.Postmaster != nil:
		return o.SQL != nil && o.SQL.InRecovery
	}
	return true // the fence refuses if the server lives
}

// startFailed reports whether the start that the fence was armed for has ended without a server: what it left, the fence sweeps.
func (v *View) startFailed() bool {
	l := v.last(postgres.TaskStart)
	return l != nil && l.Task.AsPrimary && l.Fault != nil && !l.At.Before(v.Fence.Order.At)
}

// order is what the fence has to know now.
func (v *View) order(now time.Time) FenceOrder {
	a := v.bounded()
	if v.Settings.TTL > 0 {
		a.TTL = min(a.TTL, v.Settings.TTL)
	}
	o := NewBudget(a, v.Settings.LoopWait).Order()
	o.Postmaster, o.At = v.Local.Obs.Postmaster, now
	return o
}

// firesEarly reports whether the guard would send its first signal earlier than o says. That happens after the ttl was reduced: an order
// for the longer ttl leaves more time between the first signal and the kill.
func (v *View) firesEarly(o FenceOrder) bool {
	told := v.Fence.Order.Fast
	return v.Settings.TTL < v.AskedTTL && !told.IsZero() && told.Before(o.Fast)
}

// arm tells the fence until when we hold authority, before anything may write.
func (v *View) arm(now time.Time) Verdict {
	if d := v.renewFirst(now); d.matched {
		return d
	}
	return act("arming the fence before the server can accept writes", ArmFence{v.order(now)})
}

// fenceTries is how often a fence is armed in vain before the leader key is given up.
const fenceTries = 3
