package state

import (
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// MaxFenceAttempts is how often arming the fence may fail before the leader key is released.
const MaxFenceAttempts = 3

// FenceView is the state of the guard, by its acknowledgements.
type FenceView struct {
	Armed     bool
	Order     FenceOrder // the last acknowledged order
	Answered  time.Time  // when Order was acknowledged
	Until     time.Time  // the latest deadline sent, acknowledged or not; zero if it is not armed
	Dismissed bool       // it is being disarmed, and no longer guards the server
	Lost      string     // why the guard is gone; empty if it runs
	Suspect   uint64     // the order in progress when it was lost, whose acknowledgement is ignored
	Failed    time.Time  // when an order last failed
	Problem   string     // why the last order failed
	Failures  int        // orders in a row that were not acknowledged
	Unguarded time.Time  // since when the server may write without a guard; zero otherwise
	Fired     uint64     // how often the guard has stopped the server
}

// IsGuarded reports whether the fence has acknowledged an order for the running server or, if none
// runs, for the one about to start. An order for a dead postmaster does not cover the next one. A
// node without a fence always counts as guarded.
func (v *View) IsGuarded() bool {
	f, pm := &v.Fence, v.Local.Obs.Postmaster
	switch {
	case !v.Self.Fenced:
		return true
	case !f.Armed || f.Dismissed:
		return false
	case f.Order.Postmaster == nil:
		return pm == nil || v.StartsAsPrimary()
	}
	return pm != nil && *pm == *f.Order.Postmaster
}

// StartsAsPrimary reports whether a writable server is being started. The fence knows its process,
// which we may not have observed yet.
func (v *View) StartsAsPrimary() bool {
	return v.Task != nil && v.Task.Task.Kind == postgres.TaskStart && v.Task.Task.AsPrimary
}
