package state

import "time"

// foldTakeOver records that we request the leader key of our earlier run. That run's guard may have
// a deadline as late as our session's.
func foldTakeOver(now time.Time, v *View) {
	v.TookOver = true
	until := NewBudget(Authority{Sent: now, TTL: v.AskedTTL}, v.Settings.LoopWait).Kill
	if until.After(v.Fence.Until) {
		v.Fence.Until = until
	}
}

// fold records the guard's acknowledgement. Without one the guard counts as dead. An
// acknowledgement from a guard that was lost meanwhile does not count.
func (e FenceArmed) fold(now time.Time, v *View) {
	if e.Fence != "" {
		v.Self.Fence = e.Fence
	}
	f := &v.Fence
	switch {
	case e.Fault != nil:
		if f.Armed {
			f.Lost = "it did not acknowledge: " + e.Fault.Text
		}
		f.Armed, f.Failed, f.Problem, v.Internal.FenceFault = false, now, e.Fault.Text, e.Fault.Kind
		f.Failures++
	case f.Suspect == e.ID:
		f.Failed = time.Time{}
	default:
		*f = FenceView{
			Armed:     true,
			Order:     e.Order,
			Answered:  now,
			Until:     f.Until,
			Fired:     f.Fired,
			Unguarded: f.Unguarded,
		}
	}
}

// fold records that the guard is disarmed.
func (e FenceDisarmed) fold(now time.Time, v *View) {
	f := &v.Fence
	if e.Fault != nil { // it may still be carried out: until it is armed again, it guards nothing
		f.Failed, f.Problem, v.Internal.FenceFault = now, e.Fault.Text, e.Fault.Kind
		return
	}
	f.Dismissed = false
	f.Armed, f.Until, f.Lost, f.Failed, f.Problem = false, time.Time{}, "", time.Time{}, ""
}

// fold records the end of the guard. An order that is in progress may have reached the one that is
// gone.
func (e FenceLost) fold(now time.Time, v *View) {
	f := &v.Fence
	f.Armed, f.Lost, f.Failed, f.Suspect = false, e.Loss.Cause, time.Time{}, v.Lanes[LaneFence].ID
	if e.Loss.Fired {
		f.Fired++
		f.Until = time.Time{}
	}
	v.Local.Stale = true
}

// foldGuarded records since when a server that may write has been without a guard.
func foldGuarded(now time.Time, v *View) {
	switch f := &v.Fence; {
	case !v.Self.Fenced || v.IsGuarded() || !v.MayWrite() || v.IsPaused():
		f.Unguarded = time.Time{}
	case f.Unguarded.IsZero():
		f.Unguarded = now
	}
}
