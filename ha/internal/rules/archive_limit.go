package rules

import (
	"cmp"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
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
	if limit := cmp.Or(restoredArchiveLimit(v), upgradedArchiveLimit(v)); limit != 0 {
		return limit
	}
	if l := v.Rejoin.Lineage; l != nil && !l.InRecovery && l.LSN != 0 {
		newest = l.Timeline
	}
	// A standby leader publishes no timeline, and may end before it publishes anything. Its
	// source's timelines are in no key, and the cluster must replay them before it is promoted.
	published := postgres.Timeline(max(c.Status.Timeline, v.Internal.SentTimeline))
	mayHaveSource := v.Settings.StandbyCluster || published == 0
	if mayHaveSource || v.SystemID() == "" || v.StoreChanged() || isFirstRestoredBackup(v) {
		if u := v.Upstream(); u == nil || u.NoStream {
			return 0
		}
		return newest // later ones arrive by streaming
	}
	newest = max(newest, 1, published, state.LastTimeline(c.History))
	if m := v.LeaderMember(); state.RunsAsPrimary(m) {
		newest = max(newest, postgres.Timeline(m.Data.Timeline))
	}
	if n := len(c.Events); n > 0 {
		newest = max(newest, postgres.Timeline(c.Events[n-1].Timeline))
	}
	return newest
}

// isFirstRestoredBackup reports whether our data are a backup, and no member runs a server. After a
// loss of everything the store may be a backup too, and lack the timelines with the latest rows.
func isFirstRestoredBackup(v *state.View) bool {
	runs := func(m dcs.Member) bool { return m.Name != v.Self.Name && m.Data.State == dcs.StateRunning }
	return v.Local.Obs.Restored && v.OtherLeader() == nil && !slices.ContainsFunc(v.Store.Cluster.Members, runs)
}

// followTask points the running standby at u.
func followTask(v *state.View, u *postgres.Upstream) state.RunTask {
	return state.RunTask{Task: postgres.Task{Kind: postgres.TaskFollow, Upstream: u, Newest: archiveLimit(v)}}
}

// needsNewArchiveLimit reports whether the limit of a standby that never streams is outdated: it
// hides a timeline, or the store could tell none then. The upstream stays the same when the leader
// is promoted again under the same key, and when the cluster becomes a standby cluster.
//
// A standby that was started without the archive gets it back after a ttl. It streams by then, or
// has come so late that its upstream no longer has the WAL.
func needsNewArchiveLimit(now time.Time, v *state.View) bool {
	given, follow := v.LastResult(postgres.TaskStart), v.LastResult(postgres.TaskFollow)
	if given == nil || follow != nil && follow.At.After(given.At) {
		given = follow
	}
	if given != nil && given.Task.WithoutArchive {
		return !v.Before(now, given.At.Add(v.Settings.TTL))
	}
	if given == nil || !v.Settings.Tags.NoStream && !v.FollowsArchiveOnly() {
		return false
	}
	limit := archiveLimit(v)
	if given.Task.Newest == 0 {
		return limit != 0 && !v.IsStandbyLeader()
	}
	return limit == 0 || limit > given.Task.Newest
}
