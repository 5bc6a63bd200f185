package rules

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// leaderRules say what the holder of the leader key does.
var leaderRules = []Rule{
	{"leader.doubt", unlessPaused, leaderDoubt},
	{"leader.giving-up", unlessPaused, leaderGivingUp},
	{"leader.late", unlessPaused, leaderLate},
	{"leader.crash-hand-over", unlessPaused, reportsFailure(leaderCrashHandOver)},
	{"leader.catch-up-failed", unlessPaused, reportsFailure(leaderCatchUpFailed)},
	{"leader.sick", unlessPaused, reportsFailure(leaderSick)},
	{"leader.start-failed", unlessPaused, reportsFailure(leaderStartFailed)},
	{"leader.long-recovery", unlessPaused, reportsFailure(leaderLongRecovery)},
	{"leader.system-id", evenPaused, leaderSystemID},
	{"leader.restore-fails", unlessPaused, reportsFailure(leaderRestoreFails)},
	{"leader.fence-refused", unlessPaused, reportsFailure(leaderFenceRefused)},
	{"leader.watchdog", unlessPaused, leaderWatchdog},
	{"leader.start", unlessPaused, leaderStart},
	{"leader.incomplete", unlessPaused, reportsFailure(leaderIncomplete)},
	{"leader.catalog-locked", evenPaused, leaderCatalogLocked},
	{"leader.not-ready", evenPaused, leaderNotReady},
	{"leader.starved", unlessPaused, leaderStarved},
	{"leader.unfinished-record", unlessPaused, leaderUnfinishedRecord},
	{"leader.promote-failed", unlessPaused, reportsFailure(leaderPromoteFailed)},
	{"leader.arm", unlessPaused, leaderArm},
	{"leader.promote", unlessPaused, leaderPromote},
	{"leader.open", unlessPaused, leaderOpen},
}

func leaderApplies(_ time.Time, v *state.View) (bool, string) {
	mayHoldKey := v.HoldsKey() || v.Lease.State == state.LeaseDoubt
	return mayHoldKey && !v.Settings.StandbyCluster, "we do not hold the leader key"
}

// leaderDoubt reads the DCS first if the outcome of acquiring or releasing the leader key is
// unknown.
func leaderDoubt(now time.Time, v *state.View) Verdict {
	if v.Lease.State != state.LeaseDoubt {
		return pass("it is certain that we hold the leader key")
	}
	return act("checking whether this node holds the leader key", state.LoadCluster{})
}

// leaderGivingUp repeats a release whose outcome is unknown, until the DCS confirms that the key is
// no longer ours. The first request may still be in flight, and a node must not be the leader under
// a key that can disappear at any moment.
func leaderGivingUp(now time.Time, v *state.View) Verdict {
	if !v.Lease.Giving || v.MayWrite() {
		return pass("no release of the leader key is pending")
	}
	return act("releasing the leader key again: the last attempt got no answer", Release(v, State(v)))
}

// leaderLate repeats the checks of the election if acquiring the leader key took long: the node may
// have been frozen between the decision and the request, and another member may have been the
// leader meanwhile (safety 3.6). If the node fails these checks, the key is released.
func leaderLate(now time.Time, v *state.View) Verdict {
	if !v.Lease.Late || v.IsPrimary() || !v.IsRunning() || v.Local.Obs.SQL == nil {
		return pass("the leader key was acquired on recent information")
	}
	r := assessRace(now, v, v.Lease.Looked)
	behind := r.self.Timeline+1 < state.LastTimeline(v.Store.Cluster.History)
	switch {
	case v.Store.Sent.Before(v.Lease.Looked):
		return act("leader key acquired late: reading the DCS again", state.LoadCluster{})
	case len(r.polls) > 0:
		return act("leader key acquired late: asking the members again", r.polls...)
	case r.pending != "":
		return wait("leader key acquired late: waiting for the answer of %s", r.pending)
	case v.Local.Sent.Before(r.lastPollAt):
		return act("leader key acquired late: reading our own position again", state.Observe{})
	case r.writable != "" || r.ahead != "" || behind:
		return act("leader key acquired too late: this node no longer wins the election; releasing the key",
			Release(v, dcs.StateRunning))
	}
	return pass("leader key acquired late: this node still wins the election")
}

// leaderCrashHandOver releases the key without a restart when PostgreSQL crashed and
// primary_start_timeout is 0. A standby may first fetch the WAL that it is missing.
func leaderCrashHandOver(now time.Time, v *state.View) Verdict {
	if v.IsRunning() || v.Local.Crashed.IsZero() || v.Settings.PrimaryStartTimeout > 0 {
		return pass("no crash requires a hand-over")
	}
	return crashHandOver(now, v, v.Local.Crashed, "PostgreSQL crashed and primary_start_timeout is 0")
}

// leaderCatchUpFailed hands over to a synchronous standby if the primary still rejects client
// connections catch_up_timeout after its crash recovery. That standby has every acknowledged
// commit. The server is stopped first, then the leader key is released.
func leaderCatchUpFailed(now time.Time, v *state.View) Verdict {
	const why = "no synchronous standby caught up after a crash"
	if l := v.LastTask; l != nil && l.Why == state.WhyCatchUp && l.Fault == nil && !v.IsRunning() {
		return act(why+": releasing the leader key", Release(v, dcs.StateCrashed))
	}
	if v.Local.Held.IsZero() || !v.IsPrimary() || v.Store.Problem != "" || v.Before(now, v.CatchUpDeadline()) {
		return pass("no crashed primary has waited too long for its standbys to catch up")
	}
	if polls, _ := candidatePolls(now, v); len(polls) > 0 {
		return act(why+": looking for a candidate", polls...)
	}
	successor := syncSuccessor(now, v)
	if successor == "" {
		return pass(why + ", and none can take over")
	}
	return act(why+": stopping the server, so that "+successor+" can take over", immediateStop(state.WhyCatchUp))
}

// leaderSick handles a leader whose server is running but unhealthy. If its disk is full or
// read-only, it hands over cleanly to an eligible standby. If the postmaster hangs, and queries
// have gone unanswered for just as long, the server is restarted. If the disk hangs, the leader
// lease is left to expire, and is renewed again if the disk responds in time. If every new
// connection fails with an internal error, it hands over to a standby that accepts connections. If
// no other member could take over, nothing changes.
func leaderSick(now time.Time, v *state.View) Verdict {
	a := lastingHealthProblem(now, v)
	if hang := hungDisk(v); hang != nil && (a == nil || v.IsRunning() && v.MayWrite()) {
		return awaitHungDisk(now, v, hang)
	}
	if a == nil {
		return pass("the server and its disks are healthy, or the problem has only just begun")
	}
	silent := v.Local.Silent
	switch {
	case !v.IsRunning() && a.Kind == postgres.DiskHangs:
		return leaveHungDisk(now, v, a)
	case !v.IsRunning():
		return pass(a.Cause + ", and the server is down: starting it here first")
	case !v.MayWrite():
		return pass("the server cannot accept writes yet")
	case !mayStopAgain(now, v, a.Kind):
		return pass(a.Cause + ", and the server was recently stopped for the same kind of problem")
	case a.Kind == postgres.ServerHangs && (silent.IsZero() || v.Before(now, silent.Add(healthGracePeriod(v, a)))):
		return pass(a.Cause + ", but it has recently answered queries: clients may be unaffected")
	case v.IsPrimary() && v.RequestDue(now, v.Store.Cluster.Failover):
		return pass(a.Cause + ", and a switchover is requested already")
	case a.Kind == postgres.ServerHangs:
		return act(a.Cause+": restarting the server", stopHungServer(now, v, a))
	}
	polls, waiting := candidatePolls(now, v)
	successor, able := sickLeaderSuccessor(now, v, a.Kind)
	switch {
	case v.Store.Sent.Before(v.Local.Incapable) && v.Store.Problem == "":
		return act(a.Cause+": reading the current members", state.LoadCluster{})
	case len(polls) > 0:
		return act(a.Cause+": looking for a candidate", polls...)
	case !able && waiting:
		return wait("%s: waiting for the standbys to answer", a.Cause)
	case !able:
		return pass(a.Cause + ", but no other member can take over")
	}
	return act(a.Cause+": demoting to hand over to a standby", state.RunTask{
		Task: handOverStop(now, v, successor), Why: state.WhySwitchover, Ailment: a.Cause, Successor: successor,
	})
}

// leaveHungDisk is what a leader does whose server is down when the grace period is over. A start
// would renew the lease, and hang.
func leaveHungDisk(now time.Time, v *state.View, a *postgres.Ailment) Verdict {
	if d := crashHandOver(now, v, v.Local.Incapable, a.Cause); d.matched || !letsKeyExpire(v) {
		return d
	}
	return waitAndObserve(now, v, hungDiskCheckInterval, a.Cause+": waiting for the leader key to expire")
}

// sickLeaderSuccessor reports whether another member could lead instead. It names one only if not
// every candidate will do.
func sickLeaderSuccessor(now time.Time, v *state.View, kind postgres.AilmentKind) (name string, exists bool) {
	if kind == postgres.SessionsFail {
		name = admittingCandidate(now, v)
		return name, name != ""
	}
	return "", hasStreamingCandidate(now, v)
}

// stopHungServer is the task that stops a hung server.
func stopHungServer(now time.Time, v *state.View, a *postgres.Ailment) state.RunTask {
	by := now.Add(stopTimeout(v.Settings.TTL))
	stop := postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopImmediate, By: by}
	return state.RunTask{Task: stop, Why: state.WhyCrash, Ailment: a.Cause}
}

// leaderStartFailed hands over when the server cannot be started (safety section 15), provided that
// a standby can take over. A start that failed immediately is first retried with the previous
// settings. After the third failure the key is released in any case, unless only this member has
// the data of a major upgrade. Before the release, a standby may fetch the WAL that it is missing.
func leaderStartFailed(now time.Time, v *state.View) Verdict {
	n, what, shown := v.Local.StartFailures, "the server failed to start", dcs.StateStartFailed
	if v.PromoteFailures >= 3 { // it was stopped for that, or has ended
		n, what, shown = v.PromoteFailures, "the promotion failed", dcs.StateStopped
	}
	if v.IsRunning() || n == 0 {
		return pass("no failed start")
	}
	if awaitsFirstStart(v) && !v.Store.Cluster.Upgrade.Rollback {
		return pass("no other member has the upgraded data")
	}
	if awaitsFirstStart(v) && n < maxFirstStarts { // vacant.upgraded would acquire the key again at once
		return pass("the old version gets three attempts after a rollback")
	}
	if l := &v.Local.Internal; n == 1 && l.StartTook < v.Settings.TTL && l.StartFault != state.StartOverdue {
		return pass("the standbys may be behind, and a start with the previous settings may work")
	}
	if d := leaderRequestFailed(now, v); d.matched { // or its candidate's election would look like a success
		return d
	}
	if n >= 3 && v.Local.Unswept {
		return wait(what + " three times: leftover server processes are not killed yet")
	}
	if n >= 3 {
		return releaseAfterOffer(now, v, what+" three times: releasing the leader key", shown)
	}
	return crashHandOver(now, v, v.Local.StartFailed, "failed to start postgres")
}

// crashHandOver releases the key of a dead server if a standby replies, once the leftover server
// processes are killed. It reads the members first, because an idle leader rarely reads the store.
func crashHandOver(now time.Time, v *state.View, since time.Time, why string) Verdict {
	if v.Store.Sent.Before(since) && v.Store.Problem == "" {
		return act(why+": reading the current members", state.LoadCluster{})
	}
	if d := offerBeforeRelease(now, v, why); d.matched {
		return d
	}
	polls, waiting := candidatePolls(now, v)
	switch {
	case len(polls) > 0:
		return act(why+": looking for a candidate", polls...)
	case electableStandby(now, v) == nil && waiting:
		return wait("%s: waiting for the standbys to answer", why)
	case electableStandby(now, v) == nil:
		return pass(why + ", but no other member can take over")
	case v.Local.Unswept:
		return wait("%s: leftover server processes are not killed yet", why)
	}
	return act(why+": removed leader key after trying and failing to start postgres", Release(v, dcs.StateCrashed))
}

// leaderLongRecovery hands over instead of running a crash recovery of 64 MB of WAL or more, if
// nothing is lost that way: a standby must have every byte of our WAL, and our replication slots
// (safety section 8). The rule looks for such a standby only once, for 2 s after the last server
// process has exited. If all standbys are missing WAL, one of them gets handover_timeout to fetch
// that WAL from this agent. The handover rules do the rest.
func leaderLongRecovery(now time.Time, v *state.View) Verdict {
	if why := whyRecoversInPlace(now, v); why != "" {
		return pass(why)
	}
	return handOverCrashed(now, v, v.LastTask.At, v.LastTask.Outcome.Crash)
}

// leaderSystemID writes /initialize if it is missing, before this server accepts writes: otherwise
// an empty node could bootstrap another cluster.
func leaderSystemID(now time.Time, v *state.View) Verdict {
	switch {
	case v.SystemID() != "" || v.LocalSystemID() == "":
		return pass("/initialize has the system identifier")
	case v.Store.Urgent:
		return act("/initialize lacks the system identifier: reading the DCS first", state.LoadCluster{})
	}
	return act("/initialize lacks the system identifier",
		state.WriteInitialize{Prev: v.Store.Cluster.Initialize, SystemID: v.LocalSystemID()})
}

// leaderRestoreFails delays a promotion while restore_command fails and the archive is the only
// source of WAL. The leader key is kept, because the members that streamed from this node are
// missing the same WAL.
func leaderRestoreFails(now time.Time, v *state.View) Verdict {
	if a := v.Ailment(postgres.RestoreFails); a != nil && v.IsStandby() && !v.PromotionPending() {
		return waitAndObserve(now, v, time.Second, "the promotion waits: "+a.Cause)
	}
	return pass("no restore_command error is holding up the promotion")
}

// leaderFenceRefused releases the leader key when the fence cannot be armed: this server must not
// accept writes then, but another node may be able to.
func leaderFenceRefused(now time.Time, v *state.View) Verdict {
	f := &v.Fence
	if v.MayWrite() || isFenceArmed(now, v) || f.Failures < state.MaxFenceAttempts || !f.Failed.After(v.Lease.Since) {
		return pass("the fence is armed, or can be")
	}
	why := "releasing the leader key, because the fence cannot be armed: " + f.Problem
	return releaseAfterOffer(now, v, why, State(v))
}

// leaderWatchdog arms the watchdog before a promotion, or before a start that makes the server
// writable. If a watchdog is required and cannot be armed, the key is released so that another node
// can take over.
func leaderWatchdog(now time.Time, v *state.View) Verdict {
	why, failed := v.RequiredWatchdogProblem(now), armingWatchdogFailed(v)
	switch {
	case isOpenPrimary(now, v):
		return pass("the server is a primary already")
	case why != "" && v.IsPrimary():
		return wait("the server rejects client connections: a watchdog is required, and %s", why).asFailureIf(failed)
	case why != "" && !v.IsRunning() && !v.Local.Crashed.IsZero():
		return act("a watchdog is required, and "+why+": killing leftover server processes",
			immediateStop(state.WhyCrash)).asFailureIf(failed)
	case why != "" && v.MayWrite():
		return wait("a watchdog is required, and %s; the server may accept writes", why).asFailureIf(failed)
	case why != "":
		return releaseAfterOffer(now, v, "a watchdog is required, and "+why+": releasing the leader key",
			State(v)).asFailureIf(failed)
	case v.IsRunning() && v.Local.Obs.SQL == nil,
		!v.IsRunning() && (!v.HasData() || v.Local.Obs.Standby || v.Lease.Late):
		return pass("nothing becomes writable yet")
	}
	return armWatchdogFirst(now, v)
}

// leaderStart starts a server that is down while we hold the leader key. It starts as the primary
// only with the fence armed (safety 5.3), and only if it was the primary under this same key, so
// that no other member can have been the leader since, or if vacant.resume or vacant.upgraded
// acquired the key. Otherwise it starts as a standby and is then promoted.
func leaderStart(now time.Time, v *state.View) Verdict {
	if v.IsRunning() {
		return pass("the server runs")
	}
	if !v.HasData() {
		return waitBecause("we hold the leader key, but have no data directory to start the server on",
			v.Local.Obs.Problem)
	}
	start := act("had the session lock, starting as a secondary first", standbyStart(v, state.WhyCrash))
	if v.Local.Obs.Standby || v.Lease.Late && !awaitsFirstStart(v) {
		return start // it needs no authority
	}
	if why, _ := whyBlocked(now, v, start.Do); why != "" {
		return act("starting the primary again", start.Do...) // it has to wait, so nothing is prepared yet
	}
	if d := prepareFirstStart(v); d.matched {
		return d
	}
	if d := renewFirst(now, v); d.matched {
		return d
	}
	if !isFenceArmed(now, v) {
		return armFence(now, v)
	}
	why := "starting primary after failure" + explainRecoveryInPlace(now, v)
	if hasOrder(v, state.OrderRestart) || v.ShutDownCleanly() || !v.Local.Halted.IsZero() {
		why = "starting the primary again"
	}
	t := postgres.Task{
		Kind:      postgres.TaskStart,
		AsPrimary: true,
		Slots:     v.WantedMemberSlots(now),
		Closed:    mayHoldUnreplicatedCommits(v),
	}
	t.Synchronous = v.SyncKey().Copies() > 0
	return act(why, state.RunTask{Task: t, Why: state.WhyCrash})
}

// leaderIncomplete releases the leader key if the server does not reach consistency within W, and a
// standby could take over. This happens when a standby cluster is promoted just after its leader
// was rewound: the rest of the WAL is on the remote primary, which may be gone. A stopped standby
// counts as a candidate, because it does not start while the leader is not ready. The rule also
// applies in a standby cluster.
func leaderIncomplete(now time.Time, v *state.View) Verdict {
	if !v.HoldsKey() || !isIncompleteCopyStarting(v) {
		return pass("no standby that has yet to reach consistency is to be promoted")
	}
	return releaseIfUnpromotable(now, v, "this standby has never reached consistency, and cannot be promoted")
}

// leaderCatalogLocked terminates a maintenance command that locks a system catalog while its commit
// waits for a standby, once the agent itself has been locked out for 10 s. The lock keeps that
// standby from returning or being replaced (safety 15.4).
func leaderCatalogLocked(now time.Time, v *state.View) Verdict {
	if !v.IsRunning() || !v.Local.Obs.CatalogLocked {
		return pass("no waiting commit locks a catalog")
	}
	if last := v.LastResult(postgres.TaskUnlockCatalog); last != nil &&
		(!v.Local.Sent.After(last.At) || v.Before(now, last.At.Add(time.Second))) {
		return pass("the commit that locks a catalog was terminated a moment ago")
	}
	return act("a commit that waits for a standby locks a system catalog: terminating its session",
		state.RunTask{Task: postgres.Task{Kind: postgres.TaskUnlockCatalog}})
}

// leaderNotReady waits for a server that is running but does not respond, or is restarting. Health
// checks return 503 meanwhile. A standby that rejects the agent's connections for W cannot be
// promoted, so the key is released if another standby can take over.
func leaderNotReady(now time.Time, v *state.View) Verdict {
	switch {
	case !isObservationCurrent(v):
		return wait("the state of the server may have changed: checking it")
	case v.Local.Obs.SQL != nil:
		return pass("the server accepts connections")
	case v.IsPrimary():
		return pass("clients can write, but " + whyNoSQL(v))
	case v.Local.Obs.Refused:
		if d := releaseIfUnpromotable(now, v, whyNoSQL(v)); d.matched {
			return d
		}
	}
	return waitAndObserve(now, v, 5*state.RetryInterval, whyNoSQL(v))
}

// leaderStarved restarts a standby that holds the key and cannot be promoted without a restart: it
// starts as a standby again, and is then promoted.
func leaderStarved(now time.Time, v *state.View) Verdict {
	if why := v.SettingsTooSmall(); why != "" {
		return restartForSettings(now, v, why)
	}
	return pass("WAL replay is not paused by insufficient parameter settings")
}

// leaderUnfinishedRecord restarts a standby that holds the key, and has replayed none of the WAL
// that it received on its newest timeline. It may be waiting for the rest of an unfinished record,
// and a promotion would then discard that WAL (safety 3.15).
func leaderUnfinishedRecord(now time.Time, v *state.View) Verdict {
	if !v.IsStandby() || !v.Local.Obs.SQL.ReplayAtSwitch {
		return pass("no unfinished record holds up the replay")
	}
	return act("restarting the standby before its promotion: it has not begun to replay its newest timeline",
		fastStop(now, v, state.WhyRejoin))
}

// leaderPromoteFailed releases the key when the promotion failed three times, or was refused by
// pre_promote.
func leaderPromoteFailed(now time.Time, v *state.View) Verdict {
	l := v.LastResult(postgres.TaskPromote)
	if v.IsPrimary() || l == nil || l.Fault == nil || l.At.Before(v.Lease.Since) {
		return pass("no promotion has failed")
	}
	if l.Fault.Is(state.FaultRefused) {
		return act("releasing the leader key: "+l.Fault.Text, Release(v, dcs.StateRunning))
	}
	if v.Before(now, l.At.Add(time.Second)) && v.PromoteFailures < 3 {
		return wait("the promotion failed: %s", l.Fault)
	}
	if v.PromoteFailures < 3 {
		return pass("retrying the promotion")
	}
	// The requested promotion may still happen, so the server must stop before the key is released.
	return demoteThenRelease(now, v, "the promotion failed three times: "+l.Fault.Text)
}

// leaderArm arms the fence before a promotion, when nothing else is pending (safety 3.5): if armed
// earlier, it would be disarmed again because the server cannot accept writes.
func leaderArm(now time.Time, v *state.View) Verdict {
	if v.IsPrimary() || isFenceArmed(now, v) {
		return pass("the fence is armed, or is not needed")
	}
	if !renewFirst(now, v).matched && preparePromotion(now, v).matched {
		return pass("the promotion is not the next step")
	}
	return armFence(now, v)
}

// leaderPromote promotes the server, once the fence is armed and the leader lease was confirmed
// recently. In synchronous mode it first waits until the right synchronous standbys are configured;
// if that takes longer than W, it releases the leader key. A member that is proven to have every
// acknowledged commit waits for restore_command for at most handover_timeout.
func leaderPromote(now time.Time, v *state.View) Verdict {
	if v.IsPrimary() {
		return pass("the server is a primary")
	}
	if d := preparePromotion(now, v); d.matched {
		return d
	}
	return act("promoted self to leader by acquiring session lock",
		state.RunTask{Task: postgres.Task{
			Kind:     postgres.TaskPromote,
			Slots:    v.WantedMemberSlots(now),
			Timeline: reservedTimeline(v),
			End:      walEndForPromotion(v),

			SkipArchiveAfter: skipArchiveAfter(v),
			HasAllWAL:        hasAllWAL(v),
			LostLeader:       v.Succession.Internal.Lost,
			RenewRoles:       isFirstPrimaryAfterRollback(v),
		}})
}

// leaderOpen lets a newly bootstrapped server accept client connections, if its agent died before
// that step.
func leaderOpen(now time.Time, v *state.View) Verdict {
	switch {
	case !v.IsClosedToClients() || !v.IsPrimary():
		return pass("the server accepts client connections")
	case v.SystemID() != v.LocalSystemID():
		return pass("/initialize must identify this cluster first")
	case !isFenceArmed(now, v):
		return armFence(now, v)
	}
	return openToClients(now, v)
}
