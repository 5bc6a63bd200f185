package rules

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/report"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// startRules make a node wait until it has checked its server, its data directory and the DCS. They
// also keep it out of the cluster if joining would do harm, for example because its data directory
// belongs to another cluster.
var startRules = []Rule{
	{"start.unobserved", evenPaused, startUnobserved},
	{"start.volume-missing", unlessPaused, reportsFailure(startVolumeMissing)},
	{"start.accepted", unlessPaused, startAccepted},
	{"start.store-unknown", evenPaused, startStoreUnknown},
	{"start.name-taken", evenPaused, reportsFailure(startNameTaken)},
	{"start.slot-taken", evenPaused, reportsFailure(startSlotTaken)},
	{"start.former-data", evenPaused, startFormerData},
	{"start.switch-data", evenPaused, startSwitchData},
	{"start.unclustered", unlessPaused, reportsFailure(startUnclustered)},
	{"start.other-cluster", unlessPaused, reportsFailure(startOtherCluster)},
}

// unusableDataRules make a node wait while its data directory cannot be read or used.
var unusableDataRules = []Rule{
	{"start.slow-read", evenPaused, startSlowRead},
	{"start.data-unusable", evenPaused, reportsFailure(startDataUnusable)},
}

// earlierRunRules deal with what a previous agent or server process has left behind.
var earlierRunRules = []Rule{
	{"start.take-over", evenPaused, startTakeOver},
	{"start.dismiss", unlessPaused, startDismiss},
	{"start.found-stopping", unlessPaused, reportsFailure(startFoundStopping)},
	{"start.stopped-outside", unlessPaused, startStoppedOutside},
	{"start.read-only", unlessPaused, startReadOnly},
}

// startUnobserved waits for the first observation of the server, and until the settings are
// applied.
func startUnobserved(now time.Time, v *state.View) Verdict {
	switch {
	case !v.Local.Known:
		return wait("inspecting the data directory")
	case v.Configured.Done == 0:
		return waitBecause("configuring the server", v.Configured.Problem).asFailureIf(v.Configured.Problem != "")
	case observedBeforeTask(v):
		return wait("%s has ended: checking the result", v.LastTask.Task.Kind)
	}
	return pass("the server was observed")
}

// startVolumeMissing kills a server that has lost a tablespace, in any role. WAL replay would
// re-create those tables almost empty, and a clean shutdown needs their files. No server is started
// on such a data directory, so a leader then hands over (safety section 13).
func startVolumeMissing(now time.Time, v *state.View) Verdict {
	switch a := v.Ailment(postgres.VolumeMissing); {
	case a == nil || !v.IsRunning() || MemberPaused(v):
		return pass("no running server is missing a tablespace, or this member is paused")
	case v.Before(now, v.Killed.Add(time.Second)):
		return pass("the server was killed a moment ago")
	default:
		return act("killing the server: "+a.Cause, state.KillServer{Cause: a.Cause})
	}
}

// startAccepted makes a standby follow the leader that it has accepted in failsafe mode, if its
// agent was started during a DCS outage. It does the same as vacant.accepted.
func startAccepted(now time.Time, v *state.View) Verdict {
	if v.Store.Known || v.AcceptedLeader() == nil || !v.HasData() || v.Task != nil || MemberPaused(v) {
		return pass("the DCS was read, no leader was accepted, or the server is left alone")
	}
	if d := startStoppedOutside(now, v); d.matched {
		return d
	}
	return followAcceptedLeader(now, v)
}

// startStoreUnknown waits for the first read of the DCS. Meanwhile a running standby keeps running,
// and a stopped server stays down, unless start.accepted starts it.
func startStoreUnknown(now time.Time, v *state.View) Verdict {
	switch {
	case v.Store.Known:
		return pass("the DCS was read")
	case v.Store.Problem != "":
		return wait("DCS is not accessible, trying again: %s", v.Store.Problem)
	}
	return wait("reading the DCS")
}

// startNameTaken exits if another agent responds under our name: two agents with the same name
// would share a member key. If the local server is writable, it is stopped first, because nothing
// would fence it (safety 5.6).
func startNameTaken(now time.Time, v *state.View) Verdict {
	m := v.Store.Cluster.Member(v.Self.Name)
	switch {
	case v.NameChecked():
		return pass("no other agent uses our name")
	case isBeingAsked(v, v.Self.Name):
		return wait("asking %s whether another agent uses the name %s", m.Data.APIURL, v.Self.Name)
	case !hasAnswer(v, v.Self.Name, time.Time{}):
		return act("a member with our name exists: checking whether it is alive",
			ask(now, v, m, time.Time{}, anyAge)...)
	case v.MayWrite():
		why := "another agent runs as " + v.Self.Name + "; stopping the writable PostgreSQL found here"
		return demote(now, v, stopDeadline(now, v), why)
	case v.Task != nil:
		return wait("the name is taken; %s must end first", v.Task.Task.Kind)
	}
	return act("the name is taken", state.Quit{Problem: "Can't start; there is already a node named '" + v.Self.Name +
		"' running at " + m.Data.APIURL + "; give this one another name, or stop that one"})
}

// startSlotTaken refuses a new member whose replication slot would have the same name as another
// member's, as with db-2 and db_2: only one of them could stream.
func startSlotTaken(now time.Time, v *state.View) Verdict {
	m := memberWithOurSlotName(v)
	if m == nil {
		return pass("no other member has a prior claim to our replication slot")
	}
	problem := "the replication slot of '" + v.Self.Name + "' would be " + postgres.SlotName(v.Self.Name) +
		", which is that of the member '" + m.Name + "'; give this one another name (uppercase letters count as " +
		"lowercase, dots and dashes as _, and a slot's name is cut to 63 characters)"
	return act("the name of the replication slot is taken", state.Quit{Problem: problem})
}

// startFormerData keeps a member out of the cluster if its data directory is from before a major
// upgrade, or of an upgrade that was rolled back. Its server is stopped, except in maintenance
// mode, and its data directory is left untouched. The agent keeps running: it may hold a vote in
// the embedded etcd.
func startFormerData(now time.Time, v *state.View) Verdict {
	origin := v.FormerDataOrigin()
	if origin == "" {
		return pass("no major upgrade has replaced the data directory")
	}
	why := "the data directory is " + origin
	advice := why + ", and stays untouched (hint: set bin_dir and data_dir as on " + v.CurrentUpgrade().Member +
		", and restart the agent; an empty data directory is cloned)"
	return stayOutOfCluster(now, v, why, advice)
}

// startSwitchData replaces a data directory from before the last restore, or from before its
// rollback. It stops the server, renames the directory to DATADIR.before-ID, and puts the prepared
// copy in its place. A member without such a copy is then cloned. Nothing is deleted. In
// maintenance mode the member only stays out of the cluster.
func startSwitchData(now time.Time, v *state.View) Verdict {
	if !v.MustSwitchData() {
		return pass("no restore has replaced the data directory")
	}
	r := v.CurrentRestore()
	why := restoreCause(r) + ", and this member still has its former data directory"
	switch {
	case v.Task != nil && v.Task.Task.Kind == postgres.TaskSwitch:
		return wait("%s: switching it", why)
	case MemberPaused(v) || v.IsPaused():
		return wait("%s; it is switched when maintenance mode ends", why)
	case v.IsRunning() || v.Task != nil || nextOrderCommand(v) != nil:
		d := stayOutOfCluster(now, v, why, why)
		d.failure = false // it is a planned step
		return d
	case v.Local.Obs.Revision < postgres.Revision2:
		return wait("%s (hint: move its contents elsewhere, and the member is cloned)", why).asFailure()
	}
	if d := startDismiss(now, v); d.matched {
		return d
	}
	if v.HoldsKey() && !v.Local.Unswept {
		return act(why+": releasing the leader key", Release(v, dcs.StateStopped))
	}
	t := postgres.Task{Kind: postgres.TaskSwitch, Switch: &postgres.DataSwitch{
		ID: r.ID, Undoes: r.Undoes, UndoneTimeline: postgres.Timeline(r.UndoneTimeline),
		NeedsData: v.LeadsFirstAfterRestore(),
	}}
	if l := v.LastResult(postgres.TaskSwitch); l != nil && l.Fault != nil && t.Switch.NeedsData {
		why += " (hint: " + wayOutOfRestore(r) + ")"
	}
	return act(why+": switching it", state.RunTask{Task: t, Why: state.WhyRestore})
}

// startUnclustered keeps a member with bootstrap.create_cluster: false out of the cluster if its
// data directory holds a database that was never part of one, such as the empty database of a
// Debian package. That database would otherwise become the cluster. Its server is stopped, and its
// data is not deleted. The agent keeps running: it may hold a vote in the embedded etcd.
func startUnclustered(now time.Time, v *state.View) Verdict {
	if !v.HasUnclusteredData() {
		return pass("the data directory has been part of a cluster, or this member may create one")
	}
	const why = report.UnclusteredData
	return stayOutOfCluster(now, v, why, why+" (hint: "+report.UnclusteredRemedy+")")
}

// stayOutOfCluster refuses orders and stops the server, except in maintenance mode.
func stayOutOfCluster(now time.Time, v *state.View, why, advice string) Verdict {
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

// startOtherCluster exits the agent if its data directory belongs to another cluster, and leaves
// the server as it is. If this node bootstrapped that directory but another node was faster, it has
// never accepted clients and is moved aside.
func startOtherCluster(now time.Time, v *state.View) Verdict {
	mine, theirs := v.LocalSystemID(), v.SystemID()
	switch {
	case mine == "" || theirs == "" || !v.HasData():
		return pass("nothing to compare")
	case mine == theirs:
		return pass("the data directory belongs to this cluster")
	case v.StoreChanged() && v.HoldsKey():
		return pass("the current DCS is not the one that granted our leader lease")
	case v.StoreChanged() && v.Changed.Founded && v.Task == nil:
		return wait("%s, and it holds another cluster: %s, not %s; waiting for ours", v.Changed.Why, theirs, mine)
	case v.Task != nil:
		return pass("the data directory belongs to another cluster; a task runs on it")
	case (v.Initialize.Mine != nil || v.Initialize.Founded) && !v.Initialize.Opened:
		return pass("the data directory was bootstrapped here, and another cluster was bootstrapped meanwhile")
	case v.IsClosedToClients() && v.IsRunning():
		return act("another cluster was bootstrapped first, and this one has never accepted clients: stopping the "+
			"server",
			immediateStop(state.WhyFound))
	case v.IsClosedToClients():
		return act("another cluster was bootstrapped first, and this one has never accepted clients: moving it aside",
			state.RunTask{Task: postgres.Task{Kind: postgres.TaskWipe, Rename: true}, Why: state.WhyFound})
	}
	problem := "system ID mismatch, node " + v.Self.Name +
		" belongs to a different cluster: " + theirs + " != " + mine +
		"; the data directory is untouched: move it elsewhere to reinitialize this node. If all of " + v.Self.Scope +
		" was restored or bootstrapped again: stop its members, and run tanistctl remove " + v.Self.Scope +
		", or choose another scope. If pg_upgrade made this directory: run tanistctl adopt-upgrade here " +
		"first"
	return act("system ID mismatch", state.Quit{Problem: problem})
}

// minSlowReadGrace is as long as a write may take before the disk counts as hung.
const minSlowReadGrace = 10 * time.Second

// startSlowRead waits for a read of the data directory that has timed out, for a ttl and at least
// 10 s, unless the disk is found to hang. A leader whose server is down keeps its key meanwhile, so
// that it can still start the server or offer its WAL.
func startSlowRead(now time.Time, v *state.View) Verdict {
	since := v.Local.Internal.SlowRead
	switch {
	case since.IsZero():
		return pass("the data directory was read in time")
	case v.Ailment(postgres.DiskHangs) != nil || v.Local.Sent.Sub(since) >= max(v.Settings.TTL, minSlowReadGrace):
		return pass("the disk hangs")
	}
	return waitAndObserve(now, v, state.RetryInterval, "waiting for a slow read of the data directory")
}

// startDataUnusable waits for the operator if the data directory is not a PostgreSQL data
// directory, has another version or owner, or cannot be read. It refuses requests about restarts
// and reinitializations. A primary that is still running on it can still hand over.
func startDataUnusable(now time.Time, v *state.View) Verdict {
	o := &v.Local.Obs
	if o.DataDir != postgres.DataDirForeign && o.DataDir != postgres.DataDirUnreadable {
		return pass("the data directory can be used")
	}
	if o.DataDir == postgres.DataDirForeign && v.HoldsKey() && v.IsRunning() && v.MayWrite() {
		return pass("files were deleted under the running primary: it is managed as long as it runs")
	}
	if c := nextOrderCommand(v); c != nil {
		why := waitBecause("the data directory cannot be used", o.Problem).Text
		return act("refused: "+why, state.Reply{Command: c.ID, Refused: why})
	}
	if hang := hungDisk(v); hang != nil && v.HoldsKey() && v.IsRunning() {
		if d := awaitHungDisk(now, v, hang); d.matched { // leader.sick is not reached
			return d
		}
	}
	if v.Self.Fenced && v.Fence.Armed { // only the fence can tell now whether the server is down
		return waitBecause("the data directory cannot be used, and the fence is not disarmed yet", o.Problem)
	}
	if v.Lease.State == state.LeaseHeld && !v.IsRunning() && !v.MayWrite() {
		return act("the data directory cannot be used: releasing the leader key", Release(v, dcs.StateStopped))
	}
	return waitBecause("the data directory cannot be used", o.Problem)
}

// startTakeOver takes over the leader key that the previous agent process left, so that a crash of
// the agent alone causes no failover. The name alone is no proof: the old session must also own our
// member key, with our own addresses, pod and data directory; no other agent may respond under our
// name; and the data directory must belong to the cluster (safety 1.6). Otherwise the key is left
// to expire, as after a reboot.
func startTakeOver(now time.Time, v *state.View) Verdict {
	switch {
	case v.TookOver || v.HoldsKey():
		return pass("the takeover was already tried")
	case v.StoreChanged():
		return pass("the DCS was wiped, restored or replaced: its keys may come from a backup")
	case !v.IsKeyFromEarlierRun():
		return pass("the previous agent process left no leader key")
	case !v.HasData() || v.SystemID() == "" || v.SystemID() != v.LocalSystemID():
		return pass("the data directory is not the cluster's")
	case v.Session.ID == "":
		return wait("the previous agent process left a leader key; opening a session for it")
	}
	r := dcs.Acquire{Expect: expectedVersions(v), Takeover: v.Store.Cluster.Leader, Member: Member(v)}
	return requestKey("taking over the leader key of the previous agent process", r)
}

// startDismiss waits until the fence is disarmed before anything is done to a server that is down.
// The fence kills the leftover processes of a dead postmaster, and has to be armed again for the
// next one.
func startDismiss(now time.Time, v *state.View) Verdict {
	f := &v.Fence
	switch {
	case !v.Self.Fenced || v.IsRunning() || v.Task != nil:
		return pass("a server runs, or nothing guards it")
	case !f.Armed && (v.HoldsKey() || v.IsLaneFree(state.LaneFence)):
		return pass("the fence is not armed")
	case f.Armed && f.Order.Postmaster == nil && v.HoldsKey() && !f.Dismissed:
		return pass("the fence is armed for the server that is about to be started")
	case f.Problem != "":
		return wait("the server is down, and the fence cannot be disarmed: %s", f.Problem).asFailure()
	}
	return wait("the server is down: killing its leftover processes and disarming the fence")
}

// externalRestartGrace is how long an operator who has shut the server down gets to start it again.
const externalRestartGrace = 2 * time.Second

// startFoundStopping takes over a shutdown that does not finish and that no task is supervising:
// one begun by the previous agent process, the guard, or an operator. The usual time limits of a
// stop then apply.
func startFoundStopping(now time.Time, v *state.View) Verdict {
	switch l := &v.Local; {
	case !v.IsRunning() || !l.Obs.Stopping || l.Silent.IsZero() || v.Task != nil || MemberPaused(v):
		return pass("the server is not shutting down by itself")
	case v.Before(now, l.Silent.Add(minStopStall)):
		return pass("the server is shutting down, and may still finish")
	}
	return act("the server has been shutting down for a long time: taking over the shutdown",
		fastStop(now, v, state.WhyOutside))
}

// startStoppedOutside waits for a moment after the server was shut down outside the agent: pg_ctl
// restart starts it again, and a second start would collide with that. The new server is adopted.
func startStoppedOutside(now time.Time, v *state.View) Verdict {
	end := v.Local.Halted.Add(externalRestartGrace)
	if v.Local.Halted.IsZero() || v.IsRunning() || v.Task != nil || !v.Before(now, end) {
		return pass("the server was not just shut down outside the agent")
	}
	const why = "the server was shut down outside the agent: waiting a moment for it to be started again"
	return waitAndObserve(now, v, state.RetryInterval, why).until(end)
}

// startReadOnly starts the server of a leader that has lost contact with the DCS as a standby
// without an upstream, so that reads continue. That needs no leader lease; only the promotion waits
// for a renewal. A server whose failover slots were waiting for a standby keeps rejecting client
// connections (safety 16).
func startReadOnly(now time.Time, v *state.View) Verdict {
	switch {
	case v.IsRunning() || v.Task != nil || !v.HasData():
		return pass("the server runs, or cannot be started now")
	case v.Settings.StandbyCluster || MemberPaused(v):
		return pass("this is a standby cluster, or this member is paused")
	case !lostStoreAsLeader(now, v):
		return pass("this node was not the last leader, or the DCS may still respond")
	}
	return act("demoted self because DCS is not accessible and I was a leader: starting as a secondary",
		standbyStartFrom(v, nil, state.WhyCrash))
}

// lostStoreAsLeader reports whether this node led last, as far as it knows, and has waited long
// enough for the store. It then serves reads as a standby until the store replies (safety 1.8). The
// wait matters: a server that has run as a standby needs a new timeline, and loses its unlogged
// tables.
func lostStoreAsLeader(now time.Time, v *state.View) bool {
	if v.Leads() {
		return v.IsKeyUnconfirmed() && !v.Before(now, v.Budget().Rule)
	}
	// The key was released or lost, or may have been: a successor gets the time to take over.
	return v.Store.Problem != "" && v.Vacancy.LastName == v.Self.Name && !v.IsVacant() && v.GaveUp != "" &&
		!v.Before(now, v.Store.FailedAt.Add(v.Settings.TTL))
}
