package rules

import (
	"time"

	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// foundRules bootstrap a new cluster while this node holds the DCS key /initialize, which only one
// node can hold. The server rejects ordinary client connections until this node also holds the
// leader key and its guard is armed. Otherwise, a node that was frozen during its bootstrap could
// come back as a second primary (safety 5.3).
var foundRules = []Rule{
	{"found.claim-lost", evenPaused, foundClaimLost},
	{"found.bootstrap", evenPaused, foundBootstrap},
	{"found.failed", evenPaused, reportsFailure(foundFailed)},
	{"found.acquire", evenPaused, foundAcquire},
	{"found.write-system-id", evenPaused, foundWriteSystemID},
	{"found.watchdog", evenPaused, foundWatchdog},
	{"found.arm", evenPaused, foundArm},
	{"found.open", evenPaused, foundOpen},
	{"found.done", evenPaused, foundDone},
}

func foundApplies(_ time.Time, v *state.View) (bool, string) {
	return v.Initialize.Mine != nil || v.Initialize.Founded, "this node is not bootstrapping the cluster"
}

// foundClaimLost abandons the bootstrap if /initialize was deleted or taken over, if another member
// is the leader, or if a member with data has returned to a DCS that had lost the cluster. The data
// directory created here is then not the cluster's. It never accepted client connections, so it
// holds no client data.
func foundClaimLost(now time.Time, v *state.View) Verdict {
	why := whyClaimLost(v)
	switch {
	case why == "":
		return pass("this node holds /initialize")
	case v.Initialize.Opened || (v.SystemID() != "" && v.SystemID() == v.LocalSystemID()):
		return act("the cluster was bootstrapped here", state.ForgetClaim{})
	case v.HasData() && (v.Store.Urgent || !v.IsLaneFree(state.LaneStore)):
		// A write without a reply may have made these data the cluster's.
		return act("checking whether this node still holds /initialize", state.LoadCluster{})
	case v.IsRunning():
		return act(why+": stopping the server", immediateStop(state.WhyFound))
	case v.HasData():
		return act(why+": moving the new data directory aside",
			state.RunTask{Task: postgres.Task{Kind: postgres.TaskWipe, Rename: true}, Why: state.WhyFound})
	case v.Initialize.Mine == nil:
		return act(why, state.ForgetClaim{})
	}
	return act(why+": releasing /initialize", state.DropInitialize{Mine: *v.Initialize.Mine}, state.ForgetClaim{})
}

// whyClaimLost says why we may no longer bootstrap the cluster. It is empty if we still may.
func whyClaimLost(v *state.View) string {
	switch {
	case v.Lease.State == state.LeaseHeld || v.Lease.State == state.LeaseDoubt:
		return ""
	case v.OtherLeader() != nil:
		return "another member is the leader"
	case v.Initialize.Mine == nil:
		return "this node has lost /initialize, and may no longer bootstrap the cluster"
	case v.SystemID() != "" && (v.NeedsData() || v.LocalSystemID() != "" && v.LocalSystemID() != v.SystemID()):
		return "/initialize names another cluster"
	}
	if m := memberWithData(v); m != nil {
		return m.Name + " has the data of an existing cluster that is missing from the DCS"
	}
	return ""
}

// foundBootstrap creates the cluster.
func foundBootstrap(now time.Time, v *state.View) Verdict {
	if !v.NeedsData() || v.Problem != "" {
		return pass("the bootstrap has finished, or has failed")
	}
	if v.Local.Obs.DataDir == postgres.DataDirUnfinished {
		return act("moving aside what an interrupted "+string(v.Local.Obs.Unfinished)+" left behind",
			state.RunTask{Task: postgres.Task{Kind: postgres.TaskWipe, Rename: true}, Why: state.WhyFound})
	}
	remote := v.RemotePrimary()
	switch {
	case whyNoFirstCopy(v) != "":
		return wait("%s", whyNoFirstCopy(v))
	case v.Settings.StandbyCluster && remote == nil:
		return act("trying to bootstrap a new standby cluster from a backup",
			state.RunTask{Task: cloneTask(v, nil), Why: state.WhyFound})
	case v.Settings.StandbyCluster:
		return act("trying to bootstrap a new standby cluster from "+remote.Host,
			state.RunTask{Task: cloneTask(v, remote), Why: state.WhyFound})
	}
	return act("trying to bootstrap a new cluster",
		state.RunTask{Task: postgres.Task{Kind: postgres.TaskBootstrap}, Why: state.WhyFound})
}

// foundFailed cleans up after a failed bootstrap: the data directory is kept under another name,
// /initialize is released, and the agent exits with the reason.
func foundFailed(now time.Time, v *state.View) Verdict {
	switch {
	case v.Problem == "":
		return pass("the bootstrap has not failed")
	case v.IsRunning():
		return act("the bootstrap failed: stopping the server", immediateStop(state.WhyFound))
	case (v.HasData() || v.Local.Obs.DataDir == postgres.DataDirUnfinished) &&
		v.LastTask.Task.Kind != postgres.TaskWipe:
		return act("the bootstrap failed: moving its data directory aside",
			state.RunTask{Task: postgres.Task{Kind: postgres.TaskWipe, Rename: true}, Why: state.WhyFound})
	case !v.IsLaneFree(state.LaneStore):
		return wait("the bootstrap failed; waiting, as %s", describeBusyLane(v, state.LaneStore))
	case v.Initialize.Mine != nil && v.Store.Problem == "":
		return act("the bootstrap failed: releasing /initialize",
			state.DropInitialize{Mine: *v.Initialize.Mine}, state.Quit{Problem: v.Problem})
	}
	return act("the bootstrap failed", state.Quit{Problem: v.Problem})
}

// foundAcquire takes the leader key, only if it is absent and /initialize is still the one that we
// created.
func foundAcquire(now time.Time, v *state.View) Verdict {
	switch {
	case v.HoldsKey():
		return pass("the leader key is ours")
	case v.Lease.State == state.LeaseDoubt || v.Store.Urgent:
		return act("checking whether this node holds the leader key", state.LoadCluster{})
	case v.Initialize.Mine == nil:
		return wait("this node has lost /initialize")
	}
	r := acquireRequest(v)
	r.Expect.IgnoreInitialize, r.Expect.InitializeCreated = false, v.Initialize.Mine.Entry.Created
	return requestKey("the cluster is created: acquiring the leader key", r)
}

// foundWriteSystemID writes the system identifier to /initialize, without a session, before the
// server accepts writes. From then on it identifies the cluster, whatever happens to the node that
// bootstrapped it.
func foundWriteSystemID(now time.Time, v *state.View) Verdict {
	switch {
	case v.SystemID() != "":
		return pass("/initialize has the system identifier")
	case v.Store.Urgent:
		return act("reading /initialize", state.LoadCluster{})
	}
	return act("initialized a new cluster",
		state.WriteInitialize{Prev: v.Store.Cluster.Initialize, SystemID: v.LocalSystemID()})
}

// foundWatchdog arms the watchdog before the server of a new cluster accepts clients. If a watchdog
// is required and cannot be armed, the server keeps rejecting client connections.
func foundWatchdog(now time.Time, v *state.View) Verdict {
	if !v.IsRunning() || !v.IsClosedToClients() {
		return pass("the server already accepts clients, or is down")
	}
	if why := v.RequiredWatchdogProblem(now); why != "" {
		return wait("the cluster is created, but rejects client connections: a watchdog is required, and %s",
			why).asFailureIf(armingWatchdogFailed(v))
	}
	return armWatchdogFirst(now, v)
}

// foundArm arms the fence before the server accepts clients.
func foundArm(now time.Time, v *state.View) Verdict {
	if !v.IsRunning() || !v.IsClosedToClients() || isFenceArmed(now, v) {
		return pass("the fence is armed, or the server already accepts clients or is down")
	}
	return armFence(now, v)
}

// foundOpen lets the server accept client connections. If the server has died in the meantime, it
// is started like that of any other leader.
func foundOpen(now time.Time, v *state.View) Verdict {
	if !v.IsRunning() || !v.IsClosedToClients() {
		return pass("the server already accepts clients, or is down")
	}
	return openToClients(now, v)
}

// foundDone completes the bootstrap: from here on this node is an ordinary leader.
func foundDone(now time.Time, v *state.View) Verdict {
	return act("the cluster is bootstrapped", state.ForgetClaim{})
}
