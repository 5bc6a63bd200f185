package rules

import (
	"fmt"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// upgradeRules carry out tanistctl upgrade and its rollback (safety 22). The leader stops its
// server and runs pg_upgrade. Each standby, except one that is kept for a rollback, builds a new
// data directory from hard links to its own table files. The leader records the result in the DCS.
// Each member then switches to its new data directory, and the rule vacant.upgraded starts the new
// version.
var upgradeRules = []Rule{
	{"upgrade.refuse", evenPaused, upgradeRefuse},
	{"upgrade.working", evenPaused, upgradeWorking},
	{"upgrade.revert", evenPaused, upgradeRevert},
	{"upgrade.keep", evenPaused, upgradeKeep},
	{"upgrade.switch", evenPaused, upgradeSwitch},
	{"upgrade.restart", evenPaused, upgradeRestart},
	{"upgrade.stop", unlessPaused, upgradeStop},
	{"upgrade.convert", unlessPaused, upgradeConvert},
	{"upgrade.commit", unlessPaused, upgradeCommit},
	{"upgrade.link", unlessPaused, upgradeLink},
	{"upgrade.roll-back", unlessPaused, upgradeRollBack},
	{"upgrade.start-failed", unlessPaused, reportsFailure(upgradeStartFailed)},
	{"upgrade.defer", unlessPaused, upgradeDefer},
}

// upgradeApplies leaves the first steps of an agent to the section start.
func upgradeApplies(now time.Time, v *state.View) (bool, string) {
	c := &v.Store.Cluster
	isInvolved := v.Internal.Upgrade.ID != "" || v.IsStaged() || c.UpgradeRequest != nil || v.ManagedUpgrade() != nil
	return isInvolved && v.NameChecked() && !startUnobserved(now, v).matched,
		"tanistctl upgrade has not been used, or this agent has only just started"
}

func upgradeTask(text string, t postgres.UpgradeTask) Verdict {
	return act(text, state.RunTask{Task: postgres.Task{Kind: postgres.TaskUpgrade, Upgrade: &t}, Why: state.WhyUpgrade})
}

// upgradeRefuse refuses a restart or a reinitialization while this member takes part in a major
// upgrade.
func upgradeRefuse(_ time.Time, v *state.View) Verdict {
	const why = "a major upgrade is in progress"
	if c := nextOrderCommand(v); c != nil && (v.ActiveUpgrade() != nil || v.IsStaged()) {
		return act("refused: "+why, state.Reply{Command: c.ID, Refused: why})
	}
	return pass("no request conflicts with a major upgrade")
}

// upgradeWorking waits for a step of a major upgrade. It cancels pg_upgrade, or the work of a
// standby, as soon as any member has given up.
func upgradeWorking(_ time.Time, v *state.View) Verdict {
	t := v.Task
	if t == nil || t.Task.Kind != postgres.TaskUpgrade {
		return pass("no step of a major upgrade is running")
	}
	builds := v.RunsUpgradeStep(postgres.UpgradeConvert) || v.RunsUpgradeStep(postgres.UpgradeLink)
	if why := v.Internal.Upgrade.Problem; builds && why != "" && t.Cancelled == "" {
		return act("the major upgrade was given up: cancelling its work", state.CancelTask{Task: t.ID, Cause: why})
	}
	return waitBecause("major upgrade: "+string(t.Task.Upgrade.Step)+" in progress", t.Text).until(upgradeDeadline(v))
}

// upgradeDeadline is when the members give up, or zero while the leader's server runs.
func upgradeDeadline(v *state.View) time.Time {
	if r, u := v.ActiveUpgrade(), &v.Internal.Upgrade; r != nil && u.Checkpoint != 0 {
		return u.StoppedAt.Add(r.Timeout)
	}
	return time.Time{}
}

// upgradeRevert deletes the new data directory of an upgrade that was given up or rolled back, and
// makes the old one usable again. A leader that has already sent the commit to the DCS first checks
// whether the commit has taken effect.
func upgradeRevert(now time.Time, v *state.View) Verdict {
	s, u, c := v.Local.Obs.Upgrade, &v.Internal.Upgrade, &v.Store.Cluster
	switch {
	case !v.IsStaged() || v.Task != nil:
		return pass("no major upgrade has disabled the data directory")
	case v.ActiveUpgrade() != nil && s.ID == u.ID, v.ManagedUpgrade() != nil && v.HasBuilt(c.Upgrade.ID):
		return pass("the new data directory is still needed")
	case v.Lease.State == state.LeaseDoubt, v.Store.Urgent && v.Store.Problem == "":
		return act("checking whether the major upgrade has been committed", state.LoadCluster{})
	case v.Store.Problem == "" && isAwaitedByLeader(v):
		return wait("giving up the major upgrade: waiting for the leader to do so too")
	case mayCommitArrive(v) && v.Lease.State == state.LeaseHeld:
		return act("the commit of the major upgrade got no answer: releasing the leader key, so that the commit "+
			"cannot take effect later",
			Release(v, dcs.StateStopped))
	case mayCommitArrive(v):
		return wait("the commit of the major upgrade got no answer: waiting for the leader key to expire")
	}
	why := "the major upgrade was not completed"
	if u.Problem != "" {
		why = "the major upgrade has failed: " + u.Problem
	}
	return upgradeTask(why+"; returning to the old version",
		postgres.UpgradeTask{Step: postgres.UpgradeRevert, ID: s.ID}).asFailure()
}

// isAwaitedByLeader reports whether the leader may still commit because of our new directory.
func isAwaitedByLeader(v *state.View) bool {
	r := v.Store.Cluster.PendingUpgrade()
	return r != nil && v.HasBuilt(r.Upgrade.ID) && r.Upgrade.Member != v.Self.Name
}

// mayCommitArrive reports whether we have sent a commit whose conditions still held at the last
// read.
func mayCommitArrive(v *state.View) bool {
	u, r, l := &v.Internal.Upgrade, v.Store.Cluster.UpgradeRequest, v.Store.Cluster.Leader
	return u.MayCommit && r != nil && r.Upgrade.ID == u.ID && l != nil && l.Meta.Created == r.Leader
}

// upgradeKeep keeps one standby stopped on its data from before a major upgrade, so that a rollback
// is possible until tanistctl upgrade --finish. It is not eligible for promotion, and has no
// replication slot.
func upgradeKeep(now time.Time, v *state.View) Verdict {
	if !v.KeepsFormerData() {
		return pass("this member keeps no data from before a major upgrade")
	}
	why := fmt.Sprintf("this member keeps its data of PostgreSQL %d for a rollback", v.ManagedUpgrade().Former.Major)
	advice := why + " (hint: tanistctl upgrade --finish clones it from the primary, and --rollback returns to these " +
		"data)"
	if v.IsVacant() && !v.IsRunning() && nextOrderCommand(v) == nil && !hasPrimaryRunSinceUpgrade(v) {
		return awaitUpgradedMember(v)
	}
	d := stayOutOfCluster(now, v, why, advice)
	d.failure = false // it is a planned step
	return d
}

// hasPrimaryRunSinceUpgrade reports whether a primary is known to have run since the commit. The
// role promoted is published before the promotion, and does not count.
func hasPrimaryRunSinceUpgrade(v *state.View) bool {
	c, m := &v.Store.Cluster, v.LeaderMember()
	runs := state.RunsAsPrimary(m) && m.Data.Role != dcs.RolePromoted && m.Data.XLogLocation != 0
	isRestored := v.CurrentRestore() != nil && !c.Upgrade.Rollback // that empties /status and /history
	return runs || isRestored || c.Status.Leader != "" || len(c.History) > 0
}

// isFirstPrimaryAfterRollback reports whether the cluster has returned to the data from before a
// restore or a major upgrade, and no primary has run on them since.
func isFirstPrimaryAfterRollback(v *state.View) bool {
	if r := v.CurrentRestore(); r != nil && r.Undoes != "" && v.Store.Cluster.Status.Timeline <= r.Timeline {
		return true
	}
	u := v.ManagedUpgrade()
	return u != nil && u.Rollback && !hasPrimaryRunSinceUpgrade(v)
}

func awaitUpgradedMember(v *state.View) Verdict {
	u := v.ManagedUpgrade()
	return wait("%s: waiting for %s to start it (hint: if it cannot, %s)", upgradeCause(v), u.Member,
		wayOutOfUpgrade(u))
}

// wayOutOfUpgrade names the command that helps if the member that u names cannot lead.
func wayOutOfUpgrade(u *dcs.Upgrade) string {
	if u.Rollback {
		return "stop the agent of " + u.Member + ", and tanistctl upgrade --rollback --assume-stopped " + u.Member +
			" undoes the rollback"
	}
	return "tanistctl upgrade --rollback returns to the old version"
}

// upgradeSwitch renames the data directory of the other version to DATADIR.old-ID, and puts the new
// one in its place. A member without one is then cloned. The others wait until the member that the
// DCS names has run as the primary, so that their old data can still be used for a rollback.
// Nothing is deleted.
func upgradeSwitch(now time.Time, v *state.View) Verdict {
	if !v.MustSwitchVersion() {
		return pass("the data directory has the cluster's major version")
	}
	u, why := v.ManagedUpgrade(), upgradeCause(v)
	isFirst := u.Member == v.Self.Name && !v.Store.Cluster.LedSinceUpgrade()
	switch {
	case v.IsRunning() || v.Task != nil || nextOrderCommand(v) != nil:
		d := stayOutOfCluster(now, v, why, why+", and this member still runs the other version")
		d.failure = false // it is a planned step
		return d
	case MemberPaused(v) || v.IsPaused():
		return wait("%s: the data directory is switched when maintenance mode ends", why)
	case !isFirst && !hasPrimaryRunSinceUpgrade(v):
		return awaitUpgradedMember(v)
	case v.Local.Obs.Revision < postgres.Revision2:
		return wait("%s (hint: move the data directory elsewhere, and the member is cloned)", why).asFailure()
	}
	if d := startDismiss(now, v); d.matched {
		return d
	}
	if l := v.LastResult(postgres.TaskUpgrade); l != nil && l.Fault != nil && isFirst {
		why += " (hint: if this keeps failing, " + wayOutOfUpgrade(u) + ")"
	}
	return upgradeTask(why+": switching the data directory",
		postgres.UpgradeTask{Step: postgres.UpgradeSwitch, ID: u.ID, Undoes: u.Undoes, NeedsData: isFirst})
}

// upgradeRestart starts a server again that was stopped for an upgrade which maintenance mode has
// interrupted.
func upgradeRestart(now time.Time, v *state.View) Verdict {
	u, l := &v.Internal.Upgrade, v.LastTask
	if !v.IsPaused() || u.Problem == "" || l == nil || l.Why != state.WhyUpgrade || v.IsRunning() || !v.HasData() ||
		v.Order != nil || v.Task != nil || v.Local.LastAlive.After(l.At) {
		return pass("no server was left stopped by a major upgrade")
	}
	return beginRestart(now, v, state.Order{}, "the major upgrade was given up")
}

// leadsUpgrade returns the request if this member has to run pg_upgrade for it, or else nil.
func leadsUpgrade(v *state.View) *dcs.UpgradeRequest {
	if r := v.ActiveUpgrade(); r != nil && r.Upgrade.Member == v.Self.Name {
		return r
	}
	return nil
}

// firstBehind names a standby of r that has not got as far as it must, or is empty.
func firstBehind(v *state.View, r *dcs.UpgradeRequest, isDone func(name string, s dcs.UpgradeStep) bool) string {
	for _, name := range r.Members()[1:] {
		if !isDone(name, v.Store.Cluster.UpgradeProgress(r.Upgrade.ID, name).Step) {
			return name
		}
	}
	return ""
}

// upgradeStop stops the leader's server for a major upgrade, when all standbys have seen the
// request, after a checkpoint, and when the routers hold their clients. The leader key is kept.
func upgradeStop(now time.Time, v *state.View) Verdict {
	const why = "a major upgrade is requested"
	r := leadsUpgrade(v)
	if r == nil || !v.IsPrimary() || v.Task != nil || v.Local.Sent.Before(v.Internal.Upgrade.Since) {
		return pass("no primary has to stop for a major upgrade")
	}
	if name := firstBehind(v, r, func(_ string, s dcs.UpgradeStep) bool { return s != "" }); name != "" {
		return pass(why + ", and " + name + " has not seen that yet")
	}
	return stopForSwitch(now, v, why, state.WhyUpgrade)
}

// upgradeConvert runs pg_upgrade --link on the stopped leader.
func upgradeConvert(now time.Time, v *state.View) Verdict {
	r := leadsUpgrade(v)
	if r == nil || !v.Internal.Upgrade.HasCheckpoint || v.HasBuilt(r.Upgrade.ID) {
		return pass("pg_upgrade is not due here")
	}
	if d := startDismiss(now, v); d.matched {
		return d
	}
	if !v.HasData() { // a busy disk may have answered too late
		return waitAndObserve(now, v, state.RetryInterval, "major upgrade: "+v.Local.Obs.Problem)
	}
	return upgradeTask(fmt.Sprintf("upgrading the data directory to PostgreSQL %d", r.Upgrade.Major),
		postgres.UpgradeTask{Step: postgres.UpgradeConvert, ID: r.Upgrade.ID, Major: r.Upgrade.Major})
}

// upgradeCommit records the new system identifier in the DCS and releases the leader key, in one
// transaction. It waits until each standby has built its new data directory, and the standby that
// keeps its old data has all WAL. From then on, no member becomes the leader with the old data.
func upgradeCommit(_ time.Time, v *state.View) Verdict {
	r := leadsUpgrade(v)
	if r == nil || !v.HasBuilt(r.Upgrade.ID) {
		return pass("pg_upgrade has not been run here")
	}
	isDone := func(name string, s dcs.UpgradeStep) bool {
		return s == dcs.UpgradeBuilt || s == dcs.UpgradeStopped && name == r.Upgrade.Keeper
	}
	switch name := firstBehind(v, r, isDone); {
	case name != "":
		return wait("major upgrade: waiting for %s", name).until(upgradeDeadline(v))
	case v.Lease.State != state.LeaseHeld:
		return act("checking whether the major upgrade is still requested", state.LoadCluster{})
	}
	u, s := r.Upgrade, v.Local.Obs.Upgrade
	u.SystemID, u.Checkpoint, u.Linked = s.SystemID, uint64(s.Checkpoint), state.JoinNames(r.Linking)
	u.Former.Optime, u.Former.Checkpoint = uint64(v.Internal.Upgrade.Checkpoint), uint64(s.OldCheckpoint)
	u.Unanalyzed = true
	return commitUpgrade(v, "PostgreSQL was upgraded", u)
}

func commitUpgrade(v *state.View, why string, u dcs.Upgrade) Verdict {
	return commitSwitch(v, why, func(r *dcs.Release) { r.Upgrade = v.Store.Cluster.CommitOf(u) })
}

// upgradeLink stops a standby when it has replayed the leader's shutdown checkpoint. After
// pg_upgrade, it builds the new data directory from its own tables and the leader's new catalog.
// The standby that keeps its old data only has to receive that checkpoint.
func upgradeLink(now time.Time, v *state.View) Verdict {
	r, u := v.ActiveUpgrade(), &v.Internal.Upgrade
	if r == nil || r.Upgrade.Member == v.Self.Name || u.Checkpoint == 0 || v.Task != nil {
		return pass("no leader has stopped for a major upgrade")
	}
	leader, sql := v.Store.Cluster.Member(r.Upgrade.Member), v.Local.Obs.SQL
	links := slices.Contains(r.Linking, v.Self.Name)
	switch {
	case !u.HasCheckpoint && links && sql != nil && sql.Replayed > u.Checkpoint:
		stop := fastStop(now, v, state.WhyUpgrade)
		stop.Task.KeepAside = false
		return act("the leader has stopped for a major upgrade: stopping the server", stop)
	case !u.HasCheckpoint:
		return waitAndObserve(now, v, awaitPollInterval, "major upgrade: waiting for the leader's shutdown checkpoint")
	case !links || v.HasBuilt(u.ID) || leader == nil || leader.Data.TanistUpgrade.Step != dcs.UpgradeBuilt:
		return wait("major upgrade: waiting for %s", r.Upgrade.Member)
	case !v.HasData():
		return waitAndObserve(now, v, state.RetryInterval, "major upgrade: "+v.Local.Obs.Problem)
	}
	return upgradeTask("building the data directory of the new version", postgres.UpgradeTask{
		Step: postgres.UpgradeLink, ID: u.ID, From: leader.Name, FromURL: leader.Data.APIURL,
	})
}

// upgradeRollBack stops the leader's server for tanistctl upgrade --rollback. It then records the
// old system identifier in the DCS and releases the leader key, in one transaction.
func upgradeRollBack(now time.Time, v *state.View) Verdict {
	const why = "the rollback of the major upgrade is requested"
	r := v.Store.Cluster.PendingUpgrade()
	switch {
	case r == nil || !r.Upgrade.Rollback || !v.HoldsKey() || v.Store.Problem != "" || v.StoreChanged():
		return pass("no rollback is requested of this leader")
	case v.Task != nil:
		return pass(why + ", and a task has to end first")
	case v.IsRunning():
		return stopForSwitch(now, v, why, state.WhyUpgrade)
	}
	return commitUpgrade(v, "the major upgrade is rolled back", r.Upgrade)
}

// upgradeStartFailed rolls a major upgrade back if the new version has failed to start three times,
// and pg_control shows that it has never run. Nothing is lost.
func upgradeStartFailed(_ time.Time, v *state.View) Verdict {
	u, c := v.ManagedUpgrade(), &v.Store.Cluster
	switch {
	case u == nil || u.Rollback || !v.HoldsKey() || v.Task != nil || v.Local.StartFailures < maxFirstStarts:
		return pass("the first start of a new version has not failed three times")
	case !awaitsFirstStart(v) || hasRunSinceUpgrade(v):
		return pass("the new version has run")
	}
	back := c.Reversed(u.ID+"-back", v.Self.Name)
	back.Checkpoint, back.Finished = u.Former.Checkpoint, true // no directory with data is left over
	back.Cause = fmt.Sprintf("PostgreSQL %d did not start on %s: %s", u.Major, v.Self.Name, v.Local.StartProblem)
	return commitUpgrade(v, back.Cause+"; returning to the old version", back)
}

// upgradeDefer gives the former leader a ttl to start the old version as the primary again, after a
// rollback to its own data. That keeps its unlogged tables.
func upgradeDefer(now time.Time, v *state.View) Verdict {
	u, end := v.ManagedUpgrade(), v.Vacancy.Since.Add(v.Settings.TTL)
	if u == nil || !u.Rollback || u.Checkpoint == 0 || u.Member == v.Self.Name || !v.IsVacant() ||
		v.Store.Cluster.LedSinceUpgrade() || v.Task != nil || !v.Before(now, end) {
		return pass("no other member is about to start the old version again")
	}
	return wait("%s: waiting for %s to start the old version", upgradeCause(v), u.Member).until(end)
}
