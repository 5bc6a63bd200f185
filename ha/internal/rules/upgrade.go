package rules

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// After a major upgrade, or the way back from one, the store names the cluster's new system
// identifier and the member that has its data (safety 17).

// currentUpgrade is the record of the upgrade that gave the cluster its system identifier, or nil.
func currentUpgrade(v *state.View) *dcs.Upgrade {
	if u := v.Store.Cluster.Upgrade; u != nil && u.SystemID == v.SystemID() {
		return u
	}
	return nil
}

// startFormerData keeps a member out of the cluster if its data directory is from before a major
// upgrade, or of an upgrade that was rolled back. Its server is stopped, except in maintenance
// mode, and its data stay as they are. The agent keeps running: it may hold a vote in the embedded
// etcd.
func startFormerData(now time.Time, v *state.View) Verdict {
	u := currentUpgrade(v)
	if u == nil || !v.HasData() || v.LocalSystemID() != u.Former.SystemID {
		return pass("no major upgrade has replaced the data directory")
	}
	why := "the data directory is from before the major upgrade"
	if u.Rollback {
		why = "the data directory is of a major upgrade that was rolled back"
	}
	advice := why + ", and stays untouched (hint: set bin_dir and data_dir as on " + u.Member +
		", and restart the agent; an empty data directory is cloned)"
	switch c, t := nextOrderCommand(v), v.Task; {
	case c != nil:
		return act("refused: "+why, state.Reply{Command: c.ID, Refused: advice})
	case t != nil && t.Cancelled == "" && t.Task.Kind != postgres.TaskStop:
		return act(why, state.CancelTask{Task: t.ID, Cause: why})
	case t != nil:
		return wait("%s: waiting for %s to end", why, t.Task.Kind)
	case v.IsRunning() && !v.IsPaused():
		return act(why+": stopping the server", fastStop(now, v, state.WhyRejoin)).asFailure()
	}
	return wait("%s", advice).asFailureIf(v.IsRunning())
}

// vacantUpgraded asks for the leader key before the server is started, if an operator has made this
// data directory the cluster's with tanistctl adopt-upgrade. The server then starts as the primary,
// and keeps its unlogged tables (safety 17.3). While this node may not lead, its server stays down.
func vacantUpgraded(now time.Time, v *state.View) Verdict {
	if !awaitsFirstStart(v) {
		return pass("this is not the first start after a major upgrade")
	}
	for _, bar := range []checkFunc{
		vacantNotAllowed, vacantUnfit, vacantFenceRefused, vacantWatchdog,
		vacantPromised, vacantNotInFailsafe, vacantFailsafeStart, vacantSession,
	} {
		if d := bar(now, v); d.matched {
			return d
		}
	}
	if v.Store.Urgent {
		return act("is the leader key still free?", state.LoadCluster{})
	}
	return act(upgradeCause(v)+": asking for the leader key", resumeAcquire(v))
}

// awaitsFirstStart reports whether our server is the one that the record of an upgrade names, and
// no server has continued its WAL. An operator may have run it while nobody led.
func awaitsFirstStart(v *state.View) bool {
	u, o, c := currentUpgrade(v), &v.Local.Obs, &v.Store.Cluster
	switch {
	case u == nil || u.Member != v.Self.Name || u.Checkpoint == 0 || v.LocalSystemID() != u.SystemID:
		return false
	case v.IsRunning() || !v.HasData() || o.Control.State != postgres.ControlShutDown || o.Standby:
		return false
	case v.Settings.StandbyCluster || v.StoreChanged():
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
