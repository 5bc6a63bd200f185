package operate

import (
	"fmt"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/cluster/takeover"
	"github.com/tanist-ha/tanist/postgres"
)

// upgradePlan is what AdoptUpgrade would do.
type upgradePlan struct {
	record  dcs.Upgrade
	summary string // for the operator
}

// planUpgrade decides whether the data directory of member name may become the cluster's (safety
// 17.1).
func planUpgrade(c *dcs.Cluster, scope, name string, dir dataDir, rollback bool) (upgradePlan, error) {
	if c.Initialize == nil || !dcs.ValidSystemID(c.Initialize.SystemID) {
		return refusePlan(WrongState,
			"start the agent: if the DCS is empty, the agent writes the system identifier of its data directory there",
			"the DCS has no system identifier to replace")
	}
	last := c.Upgrade
	if last != nil && last.SystemID != c.Initialize.SystemID {
		last = nil // /initialize was replaced in another way since
	}
	isCurrent := dir.SystemID == c.Initialize.SystemID
	isFormer := last != nil && dir.SystemID == last.Former.SystemID
	switch {
	case isCurrent && last != nil && last.Member == name && last.Rollback == rollback:
		return upgradePlan{}, refuse(AlreadyDone, "Cluster %s already uses this data directory", scope)
	case isCurrent:
		return refusePlan(WrongState, "set postgresql.bin_dir and postgresql.data_dir to the other version first",
			"%s (PostgreSQL %d) has the cluster's current data", dir.path, dir.major)
	case isFormer && last.Rollback:
		return refusePlan(Unsafe, "run pg_upgrade again, into a new directory",
			"%s belongs to an upgrade that was rolled back", dir.path)
	case isFormer && !rollback:
		return refusePlan(Unsafe, "the command may be run on one member only, and was already run on "+last.Member+
			"; to return to this data, add --rollback",
			"%s (PostgreSQL %d) has the cluster's former data", dir.path, dir.major)
	case rollback && !isFormer:
		return refusePlan(WrongState, "set postgresql.data_dir to the old directory",
			"%s (system %s) is not from before the cluster's last upgrade", dir.path, dir.SystemID)
	case c.Leader != nil && c.Leader.Name != name:
		return refusePlan(Unsafe, "pause the cluster and stop all servers; the leader key is released within loop_wait",
			"%s holds the leader key", c.Leader.Name)
	case dir.inUse || dir.State != postgres.ControlShutDown && dir.State != postgres.ControlShutDownInRecovery:
		return refusePlan(Unsafe, "stop it with pg_ctl; after a crash, start it first",
			"the server of %s is running, or was not shut down cleanly", dir.path)
	case rollback:
		return planRollback(c, name, dir)
	}
	return planForward(c, last, name, dir)
}

// planForward checks that dir comes from the data that the cluster had last. last may be nil.
func planForward(c *dcs.Cluster, last *dcs.Upgrade, name string, dir dataDir) (upgradePlan, error) {
	former, leader := c.AsFormer(), takeover.LastLeader(*c)
	if last != nil && !last.Rollback && !c.LedSinceUpgrade() {
		// pg_upgrade was repeated. The first result was never used, and the way back stays.
		former, leader = last.Former, last.Member
	}
	switch {
	case leader != "" && leader != name:
		return upgradePlan{}, notLastLeader(leader, name)
	case dir.State != postgres.ControlShutDown:
		return refusePlan(Unsafe, "set postgresql.data_dir to the directory that pg_upgrade has created",
			"%s is a standby's", dir.path)
	case dir.Checkpoint <= postgres.LSN(former.Optime): // pg_upgrade continues after the old WAL
		return refusePlan(Unsafe, "check that pg_upgrade ran on the last leader's data, and printed Upgrade Complete",
			"the WAL of %s ends at %s, but the cluster had reached %s: it is not an upgrade of the cluster's data",
			dir.path, dir.Checkpoint, postgres.LSN(former.Optime))
	}
	return upgradePlan{
		record: dcs.Upgrade{SystemID: dir.SystemID, Member: name, Checkpoint: uint64(dir.Checkpoint), Former: former},
		summary: describeReplacement(c, name, dir) +
			"\nContinue only if pg_upgrade has printed Upgrade Complete. The new version needs a new WAL archive.",
	}, nil
}

func notLastLeader(leader, name string) error {
	return refuse(Unsafe, "%s was the last leader: the data of %s may be missing commits", leader, name).
		hinted("run pg_upgrade and this command on " + leader)
}

// planRollback checks dir, which has the data from before c.Upgrade.
func planRollback(c *dcs.Cluster, name string, dir dataDir) (upgradePlan, error) {
	last, led := c.Upgrade, c.LedSinceUpgrade()
	plan := upgradePlan{
		record:  dcs.Upgrade{SystemID: dir.SystemID, Member: name, Rollback: true, Former: c.AsFormer()},
		summary: describeReplacement(c, name, dir),
	}
	wasPrimary := name == last.Member && dir.State == postgres.ControlShutDown
	timeline := postgres.Timeline(last.Former.Timeline)
	switch {
	case wasPrimary && led && dir.Timeline <= timeline: // a restored backup is on a later one
		return refusePlan(Unsafe, "first move this directory away, or it could become the primary after the "+
			"rollback; then roll back on a standby, or restore a backup of the old version",
			"the new version was started, and has changed the files that %s shares with it", dir.path)
	case wasPrimary && !led && dir.Timeline >= timeline && uint64(dir.Checkpoint) >= last.Former.Optime:
		plan.record.Checkpoint = uint64(dir.Checkpoint)
		return plan, nil
	}
	if led {
		plan.summary += "\nEverything written since the upgrade will be lost."
	}
	if end := uint64(dir.end()); end < last.Former.Optime {
		plan.summary += fmt.Sprintf("\n"+
			"It may also be missing %d bytes of WAL from before the upgrade: check whether another standby is "+
			"further ahead.", last.Former.Optime-end)
	}
	plan.summary += "\nUnlogged tables will be empty."
	return plan, nil
}

func describeReplacement(c *dcs.Cluster, name string, dir dataDir) string {
	return fmt.Sprintf("%s of %s (PostgreSQL %d, system %s) replaces the cluster's data (system %s).",
		dir.path, name, dir.major, dir.SystemID, c.Initialize.SystemID)
}

func refusePlan(kind RefusalKind, hint, format string, args ...any) (upgradePlan, error) {
	return upgradePlan{}, refuse(kind, format, args...).hinted(hint)
}
