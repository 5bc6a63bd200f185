package rules

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// restoreRules let the leader switch the cluster to the restored backup that tanistctl restore has
// prepared (safety 21). Each member then replaces its own data directory, and an election
// follows.
var restoreRules = []Rule{
	{"restore.stop", unlessPaused, restoreStop},
	{"restore.commit", unlessPaused, restoreCommit},
}

func restoreApplies(_ time.Time, v *state.View) (bool, string) {
	isDue := v.Store.Cluster.PendingRestore() != nil && v.HoldsKey() && v.Store.Problem == "" && !v.StoreChanged()
	return isDue && v.Local.Obs.Revision >= postgres.Revision2, "no restore is requested of this leader"
}

// restoreStop stops the leader's server for a restore, after a checkpoint, and when the routers
// hold their clients. If the leader key is lost before restore.commit, the request is void, and the
// cluster keeps its data.
func restoreStop(now time.Time, v *state.View) Verdict {
	if !v.IsRunning() {
		return pass("the server is down")
	}
	return stopForSwitch(now, v, "a restore is requested", state.WhyRestore)
}

// restoreCommit records the restore in the DCS and releases the leader key, in one transaction.
// From then on, no member becomes the leader with the former data.
func restoreCommit(_ time.Time, v *state.View) Verdict {
	if v.IsRunning() {
		return pass("the server still runs")
	}
	request, end := *v.Store.Cluster.PendingRestore(), endOfCommits(&v.Local.Obs)
	request.Restore.RaiseFormerEnd(uint32(end.Timeline), uint64(end.LSN))
	return commitSwitch(v, restoreCause(&request.Restore), func(r *dcs.Release) {
		r.Restore, r.Sync = &request, v.Store.Cluster.Sync
	})
}

// endOfCommits is a position that no commit of a stopped server lies beyond, or zero if unknown.
func endOfCommits(o *postgres.Observation) postgres.Position {
	if c := o.Control; c != nil && c.State == postgres.ControlShutDown && c.Checkpoint != 0 {
		return postgres.Position{Timeline: c.Timeline, LSN: c.Checkpoint - c.Padding}
	}
	return o.Stored
}

// hasAllFormerData reports whether this node leads first after a rollback, and its WAL reaches as
// far as the cluster's did before the restore. That its data were a new clone then no longer
// matters, and no leader could end their mark.
func hasAllFormerData(v *state.View) bool {
	r := v.CurrentRestore()
	if r == nil || r.Undoes == "" || r.FormerEnd == 0 || !v.LeadsFirstAfterRestore() || state.IsForked(v) {
		return false
	}
	self, _ := state.LocalPosition(&v.Local)
	return uint32(self.Timeline) == r.FormerTimeline && uint64(self.LSN) >= r.FormerEnd
}

// restoreCause says why the cluster has other data.
func restoreCause(r *dcs.Restore) string {
	if r.Undoes != "" {
		return "a restore was rolled back"
	}
	return "the cluster was restored from a backup"
}

func awaitFirstLeader(r *dcs.Restore) Verdict {
	return wait("%s: waiting for %s, which has those data (hint: if it cannot come back, %s)",
		restoreCause(r), r.Member, wayOutOfRestore(r))
}

// wayOutOfRestore names the command that helps if the member with the restored data cannot lead.
func wayOutOfRestore(r *dcs.Restore) string {
	switch {
	case r.Finished:
		return "tanistctl restore --to latest recovers from the backup"
	case r.Undoes != "":
		return "tanistctl restore --rollback continues with the former data of another member"
	}
	return "tanistctl restore --rollback returns to the former data"
}

// restoredArchiveLimit is the newest timeline that data may take from the archive just after a
// switch, or 0 if the usual limit applies. After a rollback, the newest timelines there are those
// of the undone restore. The leader's new one arrives by streaming.
func restoredArchiveLimit(v *state.View) postgres.Timeline {
	r, c := v.CurrentRestore(), v.Local.Obs.Control
	if r == nil || c == nil {
		return 0
	}
	hasJustSwitched := v.LastResult(postgres.TaskSwitch) != nil && v.LastResult(postgres.TaskClone) == nil
	isBehindRollback := r.Undoes != "" && !v.HasWALAfterRestore() && (hasJustSwitched || r.Member == v.Self.Name)
	if !isBehindRollback && !v.LeadsFirstAfterRestore() {
		return 0
	}
	return max(c.Timeline, c.MinRecoveryTimeline, v.Local.Obs.Stored.Timeline)
}
