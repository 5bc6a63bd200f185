package rules

import (
	"slices"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// After a major upgrade, or the way back from one, the store names the cluster's new system
// identifier and the member that has its data (safety 17).

// maxFirstStarts is how often a version is started as the primary before the leader gives up.
const maxFirstStarts = 3

// awaitsFirstStart reports whether our server is the one that the record of an upgrade names, and
// no server has continued its WAL. An operator may have run it while nobody led.
func awaitsFirstStart(v *state.View) bool {
	u, o, c := v.CurrentUpgrade(), &v.Local.Obs, &v.Store.Cluster
	switch {
	case u == nil || u.Member != v.Self.Name || u.Checkpoint == 0 || v.LocalSystemID() != u.SystemID:
		return false
	case v.IsRunning() || !v.HasData() || o.Control.State != postgres.ControlShutDown || o.Standby:
		return false
	case v.Settings.StandbyCluster || v.StoreChanged() || v.Internal.Data.Replaced != "":
		return false
	case !c.LedSinceUpgrade():
		return o.Control.Checkpoint >= postgres.LSN(u.Checkpoint)
	}
	// The key may have been ours, and was lost before the start. A promotion elsewhere shows as a
	// newer timeline. Member keys do not count here: they may describe the former data.
	newest := postgres.Timeline(c.Reserved.Timeline)
	if n := len(c.History); n > 0 {
		newest = max(newest, postgres.Timeline(c.History[n-1].Timeline)+1)
	}
	return o.Control.Checkpoint == postgres.LSN(u.Checkpoint) && o.Control.Timeline == newest
}

// hasRunSinceUpgrade reports whether our WAL goes on after the record of the upgrade. An operator
// has started the server, or it has led, and the store was restored from a backup since.
func hasRunSinceUpgrade(v *state.View) bool {
	return v.Local.Obs.Control.Checkpoint != postgres.LSN(v.Store.Cluster.Upgrade.Checkpoint)
}

// leadsFirstAfterUpgradeRollback reports whether a rollback to the old version names our data, and
// nobody has acquired the leader key since. They have every commit of that version (safety 22.6).
func leadsFirstAfterUpgradeRollback(v *state.View) bool {
	u := v.ManagedUpgrade()
	switch {
	case u == nil || !u.Rollback || u.Major >= u.Former.Major: // the last one undoes a rollback
		return false
	case v.Settings.StandbyCluster || v.StoreChanged() || v.Internal.Data.Replaced != "":
		return false
	}
	return u.Member == v.Self.Name && v.LocalSystemID() == u.SystemID && !v.Store.Cluster.LedSinceUpgrade()
}

// otherServerRuns reports whether another member's server runs or starts. Those with data from
// before an upgrade are stopped.
func otherServerRuns(v *state.View) bool {
	return slices.ContainsFunc(v.Store.Cluster.Members, func(m dcs.Member) bool {
		return m.Name != v.Self.Name && (m.Data.State == dcs.StateRunning || m.Data.State == dcs.StateStarting)
	})
}

// methodsMayPredateUpgrade reports whether the methods to create replicas may still be those of the
// former data. Such a method restores an old backup over the old data directory, which is the way
// back. They count again from the first promotion on, and when an operator asks for a copy.
func methodsMayPredateUpgrade(v *state.View) bool {
	u := v.CurrentUpgrade()
	switch {
	case u == nil || hasOrder(v, state.OrderReinitialize):
		return false
	case u.Rollback:
		return u.ID != "" && !u.Finished // the latest backup may be one of the new version
	}
	return len(v.Store.Cluster.History) == 0
}

// upgradeCause says why there is no leader before the first start.
func upgradeCause(v *state.View) string {
	if v.Store.Cluster.Upgrade.Rollback {
		return "a major upgrade was rolled back"
	}
	return "PostgreSQL was upgraded to another major version"
}

// prepareFirstStart sets synchronous replication up as before a promotion. The new data directory
// has no synchronous_standby_names, so strict mode would not hold for the first commits.
func prepareFirstStart(v *state.View) Verdict {
	if !awaitsFirstStart(v) || !v.Settings.Sync.On() {
		return pass("no synchronous standbys have to be set")
	}
	d := nextSyncPreparation(v)
	switch {
	case d.matched && v.Store.Urgent:
		return act("reading /sync", state.LoadCluster{})
	case !d.matched && v.Configured.Done != v.Configured.Version:
		return wait("setting synchronous_standby_names before the first start").asFailureIf(v.Configured.Problem != "")
	}
	return d
}

// upgradedArchiveLimit is the newest timeline that data may take from the archive from an upgrade
// or its rollback until the next promotion, or 0 if the usual limit applies. Later timelines there
// may be those of the other version. The leader's new one arrives by streaming.
func upgradedArchiveLimit(v *state.View) postgres.Timeline {
	c, keys := v.Local.Obs.Control, &v.Store.Cluster
	if v.ManagedUpgrade() == nil || c == nil || len(keys.History) > 0 {
		return 0
	}
	own := max(c.Timeline, c.MinRecoveryTimeline, v.Local.Obs.Stored.Timeline)
	return max(own, postgres.Timeline(keys.Status.Timeline))
}

// formerVersionTimeline is the newest timeline of the other version, or 0. Promotions stay above
// it, so that the two never give a WAL file or a history file the same name.
func formerVersionTimeline(v *state.View) postgres.Timeline {
	if u := v.ManagedUpgrade(); u != nil {
		return postgres.Timeline(u.Former.Timeline)
	}
	return 0
}
