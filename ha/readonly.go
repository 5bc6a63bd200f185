package ha

import "time"

// A leader that has lost the store serves reads as a standby until the store answers (safety 1.8).

// lostStore reports whether this node led last, as far as it knows, and has waited long enough for
// the store. A server that has run as a standby needs a new timeline, and loses its unlogged tables.
func (v *View) lostStore(now time.Time) bool {
	if v.leads() {
		return v.storeUnknown() && !v.before(now, v.budget().Rule)
	}
	// The key was released or lost, or may have been: a successor gets the time to take over.
	return v.Store.Problem != "" && v.Vacancy.LastName == v.Self.Name && !v.vacant() && v.GaveUp != "" &&
		!v.before(now, v.Store.FailedAt.Add(v.Settings.TTL))
}

// cutOffLeader reports whether a member is the last leader, and has stayed out of the store for so
// long that nobody waits for it. It may answer with more WAL, but it cannot take the leader key. In
// synchronous mode that WAL holds no acknowledged commit, so the wait is short.
func (v *View) cutOffLeader(now time.Time, name string) bool {
	if name != v.Vacancy.LastName || findMember(&v.Store.Cluster, name) != nil {
		return false
	}
	patience := v.longestTTL(now)
	if v.syncKey().Leader == name {
		patience = v.newcomerTime()
	}
	return !v.before(now, v.Vacancy.Since.Add(patience))
}
