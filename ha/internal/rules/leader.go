package rules

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// leaderRules say what the holder of the leader key does.
var leaderRules = []Rule{
	{"leader.doubt", leaderDoubt},
	{"leader.giving-up", leaderGivingUp},
	{"leader.late", leaderLate},
	{"leader.crash-hand-over", reportsFailure(leaderCrashHandOver)},
	{"leader.catch-up-failed", reportsFailure(leaderCatchUpFailed)},
	{"leader.sick", reportsFailure(leaderSick)},
	{"leader.start-failed", reportsFailure(leaderStartFailed)},
	{"leader.system-id", leaderSystemID},
	{"leader.restore-fails", reportsFailure(leaderRestoreFails)},
	{"leader.fence-refused", reportsFailure(leaderFenceRefused)},
	{"leader.watchdog", leaderWatchdog},
	{"leader.start", leaderStart},
	{"leader.incomplete", reportsFailure(leaderIncomplete)},
	{"leader.not-ready", leaderNotReady},
	{"leader.starved", leaderStarved},
	{"leader.promote-failed", reportsFailure(leaderPromoteFailed)},
	{"leader.arm", leaderArm},
	{"leader.promote", leaderPromote},
	{"leader.open", leaderOpen},
}

// leaderDoubt reads the store first when an acquire or a release had an unknown outcome.
func leaderDoubt(now time.Time, v *state.View) Verdict {
	if v.Lease.State != state.LeaseDoubt {
		return pass("the leader key is ours for certain")
	}
	return act("is the leader key ours?", state.LoadCluster{})
}

// leaderGivingUp repeats a release of unknown outcome until the store has said that the key is not
// ours any more: the first one may still be in flight, and no node may lead under a key that can
// disappear at any moment.
func leaderGivingUp(now time.Time, v *state.View) Verdict {
	if !v.Lease.Giving || v.MayWrite() {
		return pass("the leader key was not given up")
	}
	return act("releasing the leader key again: the last attempt got no answer", Release(v, State(v)))
}

// leaderLate re-checks the reasons for an acquire that took long: the node may have been frozen
// between the decision and the request, and others may have led meanwhile (safety 3.6). If the
// re-check rules this node out, the key is released.
func leaderLate(now time.Time, v *state.View) Verdict {
	if !v.Lease.Late || v.IsPrimary() || !v.IsRunning() || v.Local.Obs.SQL == nil {
		return pass("the leader key was acquired on recent information")
	}
	self, _ := state.LocalPosition(&v.Local)
	r := assessRace(v, now, v.Lease.Looked, self)
	h := v.Store.Cluster.History
	behind := len(h) > 0 && self.Timeline < postgres.Timeline(h[len(h)-1].Timeline)
	switch {
	case v.Store.Sent.Before(v.Lease.Looked):
		return act("leader key acquired late: reading the store again", state.LoadCluster{})
	case len(r.ask) > 0:
		return act("leader key acquired late: asking the members again", r.ask...)
	case r.pending != "":
		return wait("leader key acquired late: waiting for the answer of %s", r.pending)
	case v.Local.Sent.Before(r.heard):
		return act("leader key acquired late: reading our own position again", state.Observe{})
	case r.writable != "" || r.ahead != "" || behind:
		return act("leader key acquired too late: a re-check rules this node out; releasing it", Release(v, dcs.StateRunning))
	}
	return pass("leader key acquired late: a re-check confirms this node")
}

// leaderCrashHandOver gives the key to a standby at once when PostgreSQL crashed and
// primary_start_timeout is 0.
func leaderCrashHandOver(now time.Time, v *state.View) Verdict {
	if v.IsRunning() || v.Local.Crashed.IsZero() || v.Settings.PrimaryStartTimeout > 0 {
		return pass("no crash requires a hand-over")
	}
	return crashHandOver(v, now, v.Local.Crashed, "PostgreSQL crashed and primary_start_timeout is 0")
}

// leaderCatchUpFailed hands over to a synchronous standby when a primary is still closed
// catch_up_timeout after its crash recovery. That standby has every acknowledged commit. The server
// is stopped first, then the leader key is released.
func leaderCatchUpFailed(now time.Time, v *state.View) Verdict {
	const why = "no synchronous standby caught up after a crash"
	if l := v.LastTask; l != nil && l.Why == state.WhyCatchUp && l.Fault == nil && !v.IsRunning() {
		return act(why+": releasing the leader key", Release(v, dcs.StateCrashed))
	}
	if v.Local.Held.IsZero() || !v.IsPrimary() || v.Store.Problem != "" || v.Before(now, catchUpEnd(v)) {
		return pass("no closed server has waited too long for its standbys")
	}
	if ask, _ := askCandidates(now, v); len(ask) > 0 {
		return act(why+": looking for a candidate", ask...)
	}
	successor := syncSuccessor(now, v)
	if successor == "" {
		return pass(why + ", and none could lead")
	}
	return act(why+": stopping the server, so that "+successor+" can lead",
		state.RunTask{Task: postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopImmediate}, Why: state.WhyCatchUp})
}

// sickPause is between two stops for the same ailment: a server that is stopped over and over
// serves nobody. It does not apply to a hanging disk, under which the server serves nobody anyway.
const sickPause = 10 * time.Minute

// leaderSick handles a leader whose server runs and cannot work. If its disk is full or read-only,
// it hands over cleanly to a standby that can lead. If the postmaster hangs, and SQL gets no answer
// for just as long, the server is restarted. If the disk hangs, the server is stopped, or the
// leader key is left to expire. If no other member could lead, nothing changes.
func leaderSick(now time.Time, v *state.View) Verdict {
	a := sick(now, v)
	if a == nil {
		return pass("the server and its disks work, or failed only a moment ago")
	}
	silent := v.Local.Silent
	switch {
	case !v.IsRunning() && a.Kind == postgres.DiskHangs:
		return crashHandOver(v, now, v.Local.Incapable, a.Cause)
	case !v.IsRunning():
		return pass(a.Cause + ", and the server is down: starting it here first")
	case !v.MayWrite():
		return pass("the server cannot write yet")
	case a.Kind != postgres.DiskHangs && v.Before(now, v.Local.StoppedFor[a.Kind].Add(sickPause)):
		return pass(a.Cause + ", and the server was recently stopped for the same kind of problem")
	case a.Kind == postgres.ServerHangs && (silent.IsZero() || v.Before(now, silent.Add(sickPatience(v, a)))):
		return pass(a.Cause + ", but it has answered SQL lately: clients may work")
	case a.Kind != postgres.DiskHangs && v.RequestDue(now, v.Store.Cluster.Failover):
		return pass(a.Cause + ", and a switchover is requested already")
	case a.Kind == postgres.ServerHangs:
		return act(a.Cause+": restarting the server", endSick(now, v, a))
	}
	ask, waiting := askCandidates(now, v)
	able := couldLead(now, v) != nil
	if a.Kind != postgres.DiskHangs { // else no standby gets the end of the log from here anyway
		able = couldInherit(now, v)
	}
	switch {
	case v.Store.Sent.Before(v.Local.Incapable) && v.Store.Problem == "":
		return act(a.Cause+": reading the current members", state.LoadCluster{})
	case len(ask) > 0:
		return act(a.Cause+": looking for a candidate", ask...)
	case !able && waiting:
		return wait("%s: waiting for the standbys to answer", a.Cause)
	case !able:
		return pass(a.Cause + ", but nobody else could lead")
	case a.Kind == postgres.DiskHangs:
		return act(a.Cause+": stopping the server and leaving the leader key to others", endSick(now, v, a))
	}
	return act(a.Cause+": demote, to hand over",
		state.RunTask{Task: handOverStop(now, v, "", false), Why: state.WhySwitchover, Ailment: a.Cause})
}

// endSick ends a server that hangs.
func endSick(now time.Time, v *state.View, a *postgres.Ailment) state.RunTask {
	return state.RunTask{Task: postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopImmediate, By: now.Add(stopTime(v.Settings.TTL))}, Why: state.WhyCrash, Ailment: a.Cause}
}

// leaderStartFailed hands over when the server cannot be started: to a standby after the first
// failure, to nobody in particular after the third (safety section 15).
func leaderStartFailed(now time.Time, v *state.View) Verdict {
	n, what, state := v.Local.StartFailures, "the server failed to start", dcs.StateStartFailed
	if v.PromoteFailures >= 3 { // it was stopped for that, or has ended
		n, what, state = v.PromoteFailures, "the promotion failed", dcs.StateStopped
	}
	if v.IsRunning() || n == 0 {
		return pass("no failed start")
	}
	if n >= 3 && v.Local.Unswept {
		return wait(what + " three times: leftover server processes are not killed yet")
	}
	if n >= 3 {
		return act(what+" three times: releasing the leader key", Release(v, state))
	}
	return crashHandOver(v, now, v.Local.StartFailed, "failed to start postgres")
}

// askCandidates lists the polls that are due to know who could lead instead of us, and reports
// whether answers are awaited.
func askCandidates(now time.Time, v *state.View) (ask []state.Action, waiting bool) {
	for _, m := range candidates(v, "") {
		p := v.Peers[m.Name]
		switch {
		case !p.At.IsZero() && v.Before(now, p.At.Add(v.Settings.LoopWait)) && !p.AskedAt.Before(v.Lease.Since):
		case p.Asking != 0:
			waiting = true
		default:
			ask = append(ask, state.PollPeer{Member: m})
		}
	}
	return ask, waiting
}

// crashHandOver releases the key over a dead server if a standby answers, once what is left of the
// server is swept. Who the members are is read first: a leader at rest reads the store seldom.
func crashHandOver(v *state.View, now, since time.Time, why string) Verdict {
	ask, waiting := askCandidates(now, v)
	switch {
	case v.Store.Sent.Before(since) && v.Store.Problem == "":
		return act(why+": reading the current members", state.LoadCluster{})
	case len(ask) > 0:
		return act(why+": looking for a candidate", ask...)
	case couldLead(now, v) == nil && waiting:
		return wait("%s: waiting for the standbys to answer", why)
	case couldLead(now, v) == nil:
		return pass(why + ", but nobody else could lead")
	case v.Local.Unswept:
		return wait("%s: leftover server processes are not killed yet", why)
	}
	return act(why+": removed leader key after trying and failing to start postgres", Release(v, dcs.StateCrashed))
}

// leaderSystemID writes /initialize where it is missing, before anybody can write here: otherwise
// an empty node could bootstrap another cluster.
func leaderSystemID(now time.Time, v *state.View) Verdict {
	switch {
	case v.SystemID() != "" || v.LocalSystemID() == "":
		return pass("/initialize has the system identifier")
	case v.Store.Urgent:
		return act("/initialize lacks the system identifier: reading the store first", state.LoadCluster{})
	}
	return act("/initialize lacks the system identifier", state.WriteInitialize{Prev: v.Store.Cluster.Initialize, SystemID: v.LocalSystemID()})
}

// leaderRestoreFails holds a promotion back while restore_command reports an error and the archive
// is the only source of WAL. The key is kept: members that streamed from here lack the same rows.
func leaderRestoreFails(now time.Time, v *state.View) Verdict {
	for _, a := range v.Local.Obs.Ails {
		if a.Kind == postgres.RestoreFails && v.IsStandby() && !v.PromotionPending() {
			return watch(now, v, time.Second, "the promotion waits: "+a.Cause)
		}
	}
	return pass("no error of the archive hides WAL")
}

// leaderFenceRefused releases the leader key when the fence cannot be armed: nothing may write here
// then, and another node may be able to.
func leaderFenceRefused(now time.Time, v *state.View) Verdict {
	f := &v.Fence
	if v.MayWrite() || armed(now, v) || f.Failures < fenceTries || !f.Failed.After(v.Lease.Since) {
		return pass("the fence is armed, or can be")
	}
	return act("releasing the leader key, because the fence cannot be armed: "+f.Problem, Release(v, State(v)))
}

// leaderWatchdog arms the watchdog before a promotion, or before a start that makes the server
// writable. Where it is required and cannot be armed the key is released: another node should lead.
func leaderWatchdog(now time.Time, v *state.View) Verdict {
	why, failed := watchdogRefuses(now, v), armingWatchdogFailed(v)
	switch {
	case v.IsPrimary() && !v.IsClosedToClients():
		return pass("the server is a primary already")
	case why != "" && v.IsPrimary():
		return wait("the server stays closed: a watchdog is required, and %s", why).asFailureIf(failed)
	case why != "" && !v.IsRunning() && !v.Local.Crashed.IsZero():
		return act("a watchdog is required, and "+why+": killing leftover server processes",
			state.RunTask{Task: postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopImmediate}, Why: state.WhyCrash}).asFailureIf(failed)
	case why != "" && v.MayWrite():
		return wait("a watchdog is required, and %s; the server may write", why).asFailureIf(failed)
	case why != "":
		return act("a watchdog is required, and "+why+": releasing the leader key", Release(v, State(v))).asFailureIf(failed)
	case v.IsRunning() && v.Local.Obs.SQL == nil, !v.IsRunning() && (!v.HasData() || v.Local.Obs.Standby || v.Lease.Late):
		return pass("nothing becomes writable yet")
	}
	return watchdogFirst(now, v)
}

// renewFirst waits for a renewal when too little authority is left to start or promote a server in
// (safety 1.4 and section 4).
func renewFirst(now time.Time, v *state.View) Verdict {
	b := v.Budget()
	if v.Before(now, v.Lease.Auth.Sent.Add(v.Lease.Auth.TTL/2)) && v.Before(now, b.Rule.Add(-b.Stop)) && !v.Lease.Unconfirmed {
		return pass("there is enough authority")
	}
	return act("too little authority is left: renewing first", renewal(now, v))
}

// leaderStart starts a server that is down under our key. It becomes writable at once only if it
// was the primary under this same key, which nobody else can have held since, or if vacant.resume
// has taken the key, and with the fence armed (safety 5.3); otherwise it starts as a standby, to be
// promoted.
func leaderStart(now time.Time, v *state.View) Verdict {
	if v.IsRunning() {
		return pass("the server runs")
	}
	if !v.HasData() {
		return wait("we hold the leader key, and there is no data to start: %s", v.Local.Obs.Problem)
	}
	start := act("had the session lock, starting as a secondary first", standbyStart(v, state.WhyCrash))
	if v.Local.Obs.Standby || v.Lease.Late {
		return start // it needs no authority
	}
	if why, _ := hindrance(now, v, start.Do); why != "" {
		return start // the start has to wait, so nothing is prepared for it yet
	}
	if d := renewFirst(now, v); d.matched {
		return d
	}
	if !armed(now, v) {
		return arm(now, v)
	}
	why := "starting primary after failure"
	if doing(v, state.OrderRestart) || v.ShutDownCleanly() || !v.Local.Halted.IsZero() {
		why = "starting the primary again"
	}
	t := postgres.Task{Kind: postgres.TaskStart, AsPrimary: true, Slots: v.WantedMemberSlots(now), Closed: crashedAhead(v)}
	return act(why, state.RunTask{Task: t, Why: state.WhyCrash})
}

// leaderIncomplete releases the leader key if the server is a copy that does not become consistent
// within W, and a standby could lead. A standby cluster that is promoted just after its leader was
// rewound gets there: the rest of the WAL is on the remote primary, which may be gone. A stopped
// standby counts, as it does not start while a leader is not ready. The same holds in a standby
// cluster.
func leaderIncomplete(now time.Time, v *state.View) Verdict {
	const why = "this copy was never consistent, and cannot be promoted"
	switch {
	case !v.HoldsKey() || !foundStarting(v) || v.MayWrite():
		return pass("no incomplete copy has to be promoted")
	case v.Local.Silent.IsZero() || v.Before(now, v.Local.Silent.Add(v.LongestTTL(now))):
		return pass("the copy may still become consistent")
	}
	if couldLead(now, v) != nil || hasStoppedCandidate(v) {
		return act(why+": releasing the leader key", Release(v, dcs.StateStartFailed))
	}
	if ask, _ := askCandidates(now, v); len(ask) > 0 {
		return act(why+": looking for a candidate", ask...)
	}
	return pass(why + ", but nobody else could lead")
}

// leaderNotReady waits for a server that runs and does not answer, or restarts. Health checks say
// 503 meanwhile.
func leaderNotReady(now time.Time, v *state.View) Verdict {
	switch {
	case !settled(v):
		return wait("something happened to the server: checking it")
	case v.Local.Obs.SQL != nil:
		return pass("the server answers")
	case v.IsPrimary():
		return pass("clients can write, but " + unanswered(v))
	}
	return watch(now, v, 5*state.RetryInterval, unanswered(v))
}

// leaderStarved restarts a standby that holds the key and cannot be promoted without a restart: it
// then starts as a standby first.
func leaderStarved(now time.Time, v *state.View) Verdict {
	if why := v.SettingsTooSmall(); why != "" {
		return feed(now, v, why)
	}
	return pass("no insufficient setting has paused the replay")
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
	// A promotion was asked of this server and may still happen: it has to be stopped before the
	// key may go.
	return demoteThenRelease(now, v, "the promotion failed three times: "+l.Fault.Text)
}

// demoteThenRelease stops the server and gives the key up.
func demoteThenRelease(now time.Time, v *state.View, why string) Verdict {
	if v.IsRunning() {
		return act(why, state.RunTask{Task: orderly(now, v, postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopFast, By: v.Budget().Kill}), Why: state.WhyDemote})
	}
	return act(why, Release(v, dcs.StateStopped))
}

// leaderArm arms the fence before a promotion, when nothing else is pending (safety 3.5): if armed
// earlier, it would be disarmed again because the server cannot write.
func leaderArm(now time.Time, v *state.View) Verdict {
	if v.IsPrimary() || armed(now, v) {
		return pass("the fence is armed, or is not needed")
	}
	return arm(now, v)
}

// leaderPromote promotes the server: the fence is armed, the authority was confirmed recently. In
// synchronous mode it waits until commits will wait for the right standbys; if that does not happen
// within W, it releases the leader key.
func leaderPromote(now time.Time, v *state.View) Verdict {
	if v.IsPrimary() {
		return pass("the server is a primary")
	}
	if d := renewFirst(now, v); d.matched {
		return d
	}
	if why, end := unprepared(v), preparedBy(now, v); why != "" {
		if !v.Before(now, end) {
			return act(why+": releasing the leader key so that another member can try", Release(v, dcs.StateRunning))
		}
		return wait("%s: the promotion waits for that", why).until(end)
	}
	self, _ := state.LocalPosition(&v.Local)
	reserved := max(v.Lease.Timeline, postgres.Timeline(v.Store.Cluster.Reserved.Timeline))
	if reserved <= max(self.Timeline, v.Lease.Spent) {
		return reserveTimeline(now, v)
	}
	return act("promoted self to leader by acquiring session lock",
		state.RunTask{Task: postgres.Task{
			Kind:     postgres.TaskPromote,
			Slots:    v.WantedMemberSlots(now),
			Timeline: reserved,
			End:      promotionEnd(v),
		}})
}

// leaderOpen opens a server to clients that was bootstrapped but never opened, because its agent
// died in between.
func leaderOpen(now time.Time, v *state.View) Verdict {
	switch {
	case !v.IsClosedToClients() || !v.IsPrimary():
		return pass("the server is open")
	case v.SystemID() != v.LocalSystemID():
		return pass("/initialize must identify this cluster first")
	case !armed(now, v):
		return arm(now, v)
	}
	return open(now, v)
}
