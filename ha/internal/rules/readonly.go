package rules

import (
	"time"

	"github.com/tanist-ha/tanist/ha/internal/state"
)

// A leader that has lost the store serves reads as a standby until the store answers (safety 1.8).

// lostStore reports whether this node led last, as far as it knows, and has waited long enough for
// the store. A server that has run as a standby needs a new timeline, and loses its unlogged
// tables.
func lostStore(now time.Time, v *state.View) bool {
	if v.Leads() {
		return v.IsKeyUnconfirmed() && !v.Before(now, v.Budget().Rule)
	}
	// The key was released or lost, or may have been: a successor gets the time to take over.
	return v.Store.Problem != "" && v.Vacancy.LastName == v.Self.Name && !v.IsVacant() && v.GaveUp != "" &&
		!v.Before(now, v.Store.FailedAt.Add(v.Settings.TTL))
}

// cutOffLeader reports whether a member is the last leader, and has stayed out of the store for so
// long that nobody waits for it. It may answer with more WAL, but it cannot take the leader key. In
// synchronous mode that WAL holds no acknowledged commit, so the wait is short.
func cutOffLeader(now time.Time, v *state.View, name string) bool {
	if name != v.Vacancy.LastName || state.FindMember(&v.Store.Cluster, name) != nil {
		return false
	}
	patience := v.LongestTTL(now)
	if v.SyncKey().Leader == name {
		patience = newcomerTime(v)
	}
	return !v.Before(now, v.Vacancy.Since.Add(patience))
}
