package rules

import (
	"time"

	"github.com/tanist-ha/tanist/ha/internal/state"
)

// The event of a change of leader says how long no primary accepted writes. No decision depends on
// that, so these functions may compare times of different machines.

// WroteUntil is the last moment at which our server accepted writes, given the view before an event
// at now. It is zero once another member leads.
func WroteUntil(now time.Time, v *state.View) time.Time {
	switch {
	case v.OtherLeader() != nil:
		return time.Time{}
	case !IsAcceptingWrites(v):
		return v.WroteUntil
	case v.Lease.Auth.Sent.IsZero() || v.Settings.Paused:
		return now
	}
	return now.Add(min(v.Lease.Auth.End().Sub(now), 0)) // the guard has stopped it if we were frozen
}

// PublishedWroteUntil is [state.View.WroteUntil] as the member key has it.
func PublishedWroteUntil(v *state.View) uint64 { return uint64(max(v.WroteUntil.UnixMilli(), 0)) }

// MayHaveMissedLeader reports whether a member may have led since the last leader that we saw. The
// commit of a restore or an upgrade writes the same keys as an acquire, and does not count.
func MayHaveMissedLeader(v *state.View) bool {
	c := &v.Store.Cluster
	isUpgraded := v.CurrentUpgrade() != nil && !c.LedSinceUpgrade()
	isRestored := v.CurrentRestore() != nil && !c.LedSinceRestore()
	return v.Vacancy.Unseen && !isUpgraded && !isRestored
}

// outageStart is when the former leader last accepted writes, or zero if that is unknown. If it did
// not say so itself, estimated is true, and the result is its last sign of life.
func outageStart(v *state.View, silent bool) (at time.Time, estimated bool) {
	last := &v.Vacancy
	switch {
	case MayHaveMissedLeader(v) || last.LastName == "" || last.Since.IsZero():
		return time.Time{}, false
	case last.LastName == v.Self.Name:
		return v.WroteUntil, false
	case last.Last != nil && last.Last.Data.TanistWroteUntil != 0:
		return time.UnixMilli(int64(last.Last.Data.TanistWroteUntil)), false
	case VacantAfterStoreOutage(v):
		at = v.Store.Outage.From
	case silent && !last.Ended:
		at = last.Since.Add(-v.Settings.TTL) // the last renewal of its key
		if v.Store.Cluster.Renewal.Leader == last.LastName {
			at = latest(at, v.Internal.Renewal.At) // the key may have been deleted before its time
		}
	default:
		return time.Time{}, false
	}
	if sql := v.Local.Obs.SQL; sql != nil && sql.ReplayedAt != nil && sql.ReplayedAt.After(at) {
		at = *sql.ReplayedAt // the last commit that has reached us
	}
	return at, true
}

// outageLength is the time without a writable primary that ends at end, or 0 if it is unknown.
func outageLength(s *state.Succession, end time.Time) time.Duration {
	if s.OutageStart.IsZero() {
		return 0
	}
	return max(end.Sub(s.OutageStart), end.Sub(s.Asked)+s.Vacant) // the other clock may be ahead
}

// expiryDelay is how long a store that is back may take to end the sessions that are overdue.
const expiryDelay = 3 * time.Second

// VacantAfterStoreOutage reports whether the leader key disappeared during a long outage of the
// store, in which no member could have renewed it. A key that outlived the outage was lost for
// another reason: perhaps only this node was cut off.
func VacantAfterStoreOutage(v *state.View) bool {
	o, long := v.Store.Outage, v.Settings.TTL/2
	return o.To.Sub(o.From) > long && v.Before(v.Vacancy.Since, o.To.Add(min(long, expiryDelay)))
}
