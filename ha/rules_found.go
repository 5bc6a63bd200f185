package ha

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/postgres"
)

// foundRules bootstrap a new cluster while we hold /initialize. Its server stays closed to ordinary clients until the leader key is ours
// and the fence is armed, so that a bootstrapping node that was frozen for an hour cannot come back as a second primary (safety 5.3).
var foundRules = []Rule{
	{"found.claim-lost", foundClaimLost},
	{"found.bootstrap", foundBootstrap},
	{"found.failed", foundFailed},
	{"found.acquire", foundAcquire},
	{"found.write-system-id", foundWriteSystemID},
	{"found.watchdog", foundWatchdog},
	{"found.arm", foundArm},
	{"found.open", foundOpen},
	{"found.done", foundDone},
}

// foundClaimLost gives up when somebody deleted or took over /initialize, when somebody else leads, or when a member with data has come
// back to a store that had forgotten it: the data created here is not the cluster. It was never opened, so it holds no client data.
func foundClaimLost(now time.Time, v *View) Verdict {
	why := v.claimLost()
	switch {
	case why == "":
		return pass("the right to bootstrap the cluster is ours")
	case v.Initialize.Opened || (v.systemID() != "" && v.systemID() == v.localSystemID()):
		return act("the cluster was bootstrapped here", ForgetClaim{})
	case v.running():
		return act(why+": stopping the server",
			RunTask{Task: postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopImmediate}, Why: WhyFound})
	case v.hasData():
		return act(why+": moving the new data directory aside",
			RunTask{Task: postgres.Task{Kind: postgres.TaskWipe, Rename: true}, Why: WhyFound})
	case v.Initialize.Mine == nil:
		return act(why, ForgetClaim{})
	}
	return act(why+": releasing /initialize", DropInitialize{*v.Initialize.Mine}, ForgetClaim{})
}

// claimLost says why we may not found the cluster any more; "": we may.
func (v *View) claimLost() string {
	switch {
	case v.Lease.State == LeaseHeld || v.Lease.State == LeaseDoubt:
		return ""
	case v.other() != nil:
		return "somebody else leads"
	case v.Initialize.Mine == nil:
		return "the right to bootstrap the cluster is lost"
	}
	if m := v.memberWithData(); m != nil {
		return m.Name + " has the data of a cluster that the store has forgotten"
	}
	return ""
}

// foundBootstrap creates the cluster.
func foundBootstrap(now time.Time, v *View) Verdict {
	if !v.noData() || v.Problem != "" {
		return pass("the bootstrap has finished, or has failed")
	}
	if v.Local.Obs.DataDir == postgres.DataDirUnfinished {
		return act("moving aside what an interrupted "+string(v.Local.Obs.Unfinished)+" left behind",
			RunTask{Task: postgres.Task{Kind: postgres.TaskWipe, Rename: true}, Why: WhyFound})
	}
	remote := v.remote()
	switch {
	case v.noFirstCopy() != "":
		return wait("%s", v.noFirstCopy())
	case v.Settings.StandbyCluster && remote == nil:
		return act("trying to bootstrap a new standby cluster from a backup", RunTask{Task: v.clone(nil), Why: WhyFound})
	case v.Settings.StandbyCluster:
		return act("trying to bootstrap a new standby cluster from "+remote.Host, RunTask{Task: v.clone(remote), Why: WhyFound})
	}
	return act("trying to bootstrap a new cluster", RunTask{Task: postgres.Task{Kind: postgres.TaskBootstrap}, Why: WhyFound})
}

// foundFailed cleans up after a failed bootstrap: the data directory is kept under another name, /initialize is freed, the agent ends
// with the reason.
func foundFailed(now time.Time, v *View) Verdict {
	switch {
	case v.Problem == "":
		return pass("the bootstrap has not failed")
	case v.running():
		return act("the bootstrap failed: stopping the server",
			RunTask{Task: postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopImmediate}, Why: WhyFound})
	case (v.hasData() || v.Local.Obs.DataDir == postgres.DataDirUnfinished) && v.LastTask.Task.Kind != postgres.TaskWipe:
		return act("the bootstrap failed: moving its data directory aside",
			RunTask{Task: postgres.Task{Kind: postgres.TaskWipe, Rename: true}, Why: WhyFound})
	case !v.free(LaneStore):
		return wait("the bootstrap failed; waiting, as %s", v.underWay(LaneStore))
	case v.Initialize.Mine != nil && v.Store.Problem == "":
		return act("the bootstrap failed: releasing /initialize", DropInitialize{*v.Initialize.Mine}, Quit{Problem: v.Problem})
	}
	return act("the bootstrap failed", Quit{Problem: v.Problem})
}

// foundAcquire takes the leader key, only if it is absent and /initialize is still the one that we created.
func foundAcquire(now time.Time, v *View) Verdict {
	switch {
	case v.holds():
		return pass("the leader key is ours")
	case v.Lease.State == LeaseDoubt || v.Store.Urgent:
		return act("is the leader key ours?", LoadCluster{})
	case v.sessionTooOld(now):
		return act("renewing the session before acquiring the leader key", v.keepSession(now))
	}
	r := dcs.Acquire{Member: v.member(), Expect: v.expect(), Timeline: uint32(v.nextTimeline())}
	r.Expect.IgnoreInitialize, r.Expect.InitializeCreated = false, v.Initialize.Mine.Entry.Created
	return act("the cluster is created: acquiring the leader key", AcquireKey{r})
}

// foundWriteSystemID publishes the system identifier, without a session, before anybody can write: from now on the cluster is this one,
// whatever happens to the node that bootstrapped it.
func foundWriteSystemID(now time.Time, v *View) Verdict {
	switch {
	case v.systemID() != "":
		return pass("/initialize has the system identifier")
	case v.Store.Urgent:
		return act("reading /initialize", LoadCluster{})
	}
	return act("initialized a new cluster", WriteInitialize{Prev: v.Store.Cluster.Initialize, SystemID: v.localSystemID()})
}

// foundWatchdog arms the watchdog before a new cluster's server is opened. Where it is required and cannot be armed the server stays closed.
func foundWatchdog(now time.Time, v *View) Verdict {
	if !v.running() || !v.closed() {
		return pass("the server is open or down")
	}
	if why := v.watchdogRefuses(now); why != "" {
		return wait("the cluster is created, but stays closed: a watchdog is required, and %s", why)
	}
	return v.watchdogFirst(now)
}

// foundArm arms the fence before the server is opened.
func foundArm(now time.Time, v *View) Verdict {
	if !v.running() || !v.closed() || v.armed(now) {
		return pass("the fence is armed, or the server is open or down")
	}
	return v.arm(now)
}

// foundOpen opens the server to clients. A server that has died meanwhile is started and opened like that of any leader.
func foundOpen(now time.Time, v *View) Verdict {
	if !v.running() || !v.closed() {
		return pass("the server is open or down")
	}
	return v.open(now)
}

// open lets clients into our closed server.
func (v *View) open(now time.Time) Verdict {
	if d := v.renewFirst(now); d.matched {
		return d
	}
	return act("the leader key is ours: opening the server to clients", RunTask{Task: postgres.Task{Kind: postgres.TaskOpen}, Why: WhyFound})
}

// foundDone forgets the claim: from here on we are an ordinary leader.
func foundDone(now time.Time, v *View) Verdict {
	return act("the cluster is bootstrapped", ForgetClaim{})
}
