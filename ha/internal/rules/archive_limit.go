package rules

import (
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// A standby follows the newest timeline that it finds in the archive, and the newer timeline wins
// an election. But a test restore that keeps archive_command leaves one there too. So a standby
// sees only the timelines that a leader has recorded (safety 19.5).

// archiveLimit is the newest timeline that a standby may take from the archive, or 0 if the store
// cannot tell. Reservations do not count: a test restore takes the very number that is reserved
// next. Nor do the timelines of standbys, which may have followed one.
func archiveLimit(v *state.View) (newest postgres.Timeline) {
	c := &v.Store.Cluster
	if l := v.Rejoin.Lineage; l != nil && !l.InRecovery && l.LSN != 0 {
		newest = l.Timeline
	}
	if v.Settings.StandbyCluster || v.SystemID() == "" || v.StoreChanged() {
		if u := v.Upstream(); u == nil || u.NoStream {
			return 0
		}
		return newest // later ones arrive by streaming
	}
	newest = max(newest, 1, postgres.Timeline(c.Status.Timeline))
	if m := v.LeaderMember(); state.RunsAsPrimary(m) {
		newest = max(newest, postgres.Timeline(m.Data.Timeline))
	}
	if n := len(c.History); n > 0 {
		newest = max(newest, postgres.Timeline(c.History[n-1].Timeline)+1)
	}
	if n := len(c.Events); n > 0 {
		newest = max(newest, postgres.Timeline(c.Events[n-1].Timeline))
	}
	return newest
}

// followTask points the running standby at u.
func followTask(v *state.View, u *postgres.Upstream) state.RunTask {
	return state.RunTask{Task: postgres.Task{Kind: postgres.TaskFollow, Upstream: u, Newest: archiveLimit(v)}}
}

// needsHigherArchiveLimit reports whether a standby that never streams cannot see a timeline which
// the leader has begun since. That happens under the same key if the leader is promoted again.
func needsHigherArchiveLimit(v *state.View) bool {
	given, follow := v.LastResult(postgres.TaskStart), v.LastResult(postgres.TaskFollow)
	if given == nil || follow != nil && follow.At.After(given.At) {
		given = follow
	}
	return v.Settings.Tags.NoStream && given != nil && given.Task.Newest != 0 && given.Task.Newest < archiveLimit(v)
}
