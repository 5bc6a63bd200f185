package rules

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/ha/internal/report"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// vacantRules say what a node with data does while nobody holds the leader key (safety section 3).
var vacantRules = []Rule{
	{"vacant.handed-over", unlessPaused, vacantHandedOver},
	{"vacant.upgraded", unlessPaused, vacantUpgraded},
	{"vacant.resume", unlessPaused, vacantResume},
	{"vacant.accepted", unlessPaused, vacantAccepted},
	{"vacant.down", unlessPaused, vacantDown},
	{"vacant.not-ready", unlessPaused, vacantNotReady},
	{"vacant.starved", unlessPaused, vacantStarved},
	{"vacant.not-allowed", unlessPaused, vacantNotAllowed},
	{"vacant.unfit", unlessPaused, reportsFailure(vacantUnfit)},
	{"vacant.forbidden", unlessPaused, reportsFailure(vacantForbidden)},
	{"vacant.fence-refused", unlessPaused, reportsFailure(vacantFenceRefused)},
	{"vacant.watchdog", unlessPaused, vacantWatchdog},
	{"vacant.promised", unlessPaused, vacantPromised},
	{"vacant.not-in-failsafe", unlessPaused, vacantNotInFailsafe},
	{"vacant.failsafe-start", unlessPaused, vacantFailsafeStart},
	{"vacant.session", unlessPaused, vacantSession},
	{"vacant.candidate-named", unlessPaused, vacantCandidateNamed},
	{"vacant.heir", unlessPaused, vacantHeir},
	{"vacant.lease-alive", unlessPaused, vacantLeaseAlive},
	{"vacant.store-changed", unlessPaused, vacantStoreChanged},
	{"vacant.pause-lost", unlessPaused, reportsFailure(vacantPauseLost)},
	{"vacant.handed-to-us", unlessPaused, vacantHandedToUs},
	{"vacant.not-founded", unlessPaused, vacantNotFounded},
	{"vacant.unproven", unlessPaused, vacantUnproven},
	{"vacant.resumed", unlessPaused, vacantResumed},
	{"vacant.newcomer", unlessPaused, vacantNewcomer},
	{"vacant.left-behind", unlessPaused, vacantLeftBehind},
}

func vacantApplies(_ time.Time, v *state.View) (bool, string) {
	return v.IsVacant(), "there is a leader key"
}

// handedOverGrace is how long the node that has released the key stays out of the election.
const handedOverGrace = 5 * time.Second

// vacantHandedOver lets another member take the key that we have just released.
func vacantHandedOver(now time.Time, v *state.View) Verdict {
	end := v.Vacancy.Since.Add(handedOverGrace)
	// This server is ahead of the standby, so it would win again if it ran.
	if l := v.LastTask; l != nil && l.Why == state.WhyCatchUp {
		end = end.Add(v.LongestTTL(now))
	}
	if v.Lease.Cause != "released" || v.Vacancy.LastName != v.Self.Name || !v.Before(now, end) {
		return pass("we have not just handed over")
	}
	return wait("we have handed over: waiting for the new leader").until(end)
}

// vacantUpgraded asks for the leader key before the server is started, if an operator has made this
// data directory the cluster's with tanistctl adopt-upgrade. The server then starts as the primary,
// and keeps its unlogged tables (safety 17.3). While this node may not lead, its server stays down.
// A server that has run since that command goes into an election if another member's server runs.
func vacantUpgraded(now time.Time, v *state.View) Verdict {
	if !awaitsFirstStart(v) {
		return pass("this is not the first start after a major upgrade")
	}
	switch end := v.Vacancy.Since.Add(announceTimeout(v)); {
	case !hasRunSinceUpgrade(v):
	case otherServerRuns(v):
		return pass("the server has run since the upgrade, and so does another: the store may be restored")
	case v.Before(now, end):
		return wait("the server has run since the upgrade: waiting for other members to announce themselves").until(end)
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

// vacantResume asks for the leader key before the server is started, if this node led last, shut
// down cleanly, and is alone. The server then starts as the primary, and keeps its unlogged tables
// (safety 3.7).
func vacantResume(now time.Time, v *state.View) Verdict {
	if why := whyCannotResume(now, v); why != "" {
		return pass(why)
	}
	end := v.Vacancy.Since.Add(announceTimeout(v))
	switch {
	case v.Vacancy.LastName == "" && v.Before(now, end):
		return wait("this node led last: waiting for other members to announce themselves").until(end)
	case sessionTooOld(now, v):
		return act("renewing the session before acquiring the leader key", keepSession(now, v))
	case v.Store.Urgent:
		return act("is the leader key still free?", state.LoadCluster{})
	}
	return act("nobody has led since our clean shutdown: asking for the leader key", resumeAcquire(v))
}

// vacantAccepted makes the server stream from a leader that this node has accepted by failsafe
// mode, and starts it if it is down. Synchronous commits may be waiting for it. Nothing is rewound
// or discarded until the store shows that leader again.
func vacantAccepted(now time.Time, v *state.View) Verdict { return followAcceptedLeader(now, v) }

// vacantDown starts the server as a standby without an upstream: only a running server can report
// its position and be promoted at once. In a standby cluster, a copy that was never consistent gets
// the WAL that it lacks from the remote primary.
func vacantDown(now time.Time, v *state.View) Verdict {
	if v.IsRunning() {
		return pass("the server runs")
	}
	if d := startIncompleteFromRemote(now, v); d.matched {
		return d
	}
	return act("starting as a secondary", standbyStart(v, ""))
}

// vacantNotReady waits until the server answers with its position.
func vacantNotReady(now time.Time, v *state.View) Verdict {
	if v.Local.Obs.SQL != nil {
		return pass("the server answers")
	}
	interval := state.RetryInterval
	if v.Local.Obs.Refused {
		interval = observeBackoff(v)
	}
	return waitAndObserve(now, v, interval, whyNoSQL(v))
}

// vacantStarved restarts a standby that cannot be promoted without a restart. It does not wait for
// others: there is no leader.
func vacantStarved(now time.Time, v *state.View) Verdict {
	if why := v.SettingsTooSmall(); why != "" {
		return restartForSettings(now, v, why)
	}
	return pass("no insufficient setting has paused the replay")
}

// vacantNotAllowed keeps a node out of the election if its own settings forbid it to lead.
func vacantNotAllowed(now time.Time, v *state.View) Verdict {
	if v.IsPrimary() {
		return pass("the server is a primary already")
	}
	f := ownCandidateFacts(v) // the watchdog, which may come back, has a rule of its own
	if why := f.Barred(); why != "" {
		return wait("%s: this node %s", report.NotAllowedLine, why)
	}
	return pass("this node may lead")
}

// vacantUnfit keeps a node out of the election if its disk accepts no writes: its promotion would
// fail, or end the server soon after. If nobody else has taken over after W, or an operator names
// it, it tries anyway.
func vacantUnfit(now time.Time, v *state.View) Verdict {
	why, end := diskProblem(v), diskProblemWaitEnd(now, v).Add(maxReplyAge) // healthy members go first
	switch {
	case why == "" || v.IsPrimary():
		return pass("the disks accept writes, or the server is a primary already")
	case isFailoverCandidate(now, v) || !v.Before(now, end):
		return pass(why + ", but nobody else has taken over, or an operator named this node")
	}
	return waitAndObserve(now, v, time.Second, "this node stays out of the election: "+why).until(end)
}

// vacantForbidden leaves the leader key to others for a ttl after the user's pre_promote has
// refused the promotion of this node. The other members are told not to wait for it.
func vacantForbidden(now time.Time, v *state.View) Verdict {
	end := prePromoteBackoffEnd(now, v)
	if end.IsZero() {
		return pass("pre_promote has not refused")
	}
	return wait("others may lead: %s", v.LastResult(postgres.TaskPromote).Fault).until(end)
}

// vacantFenceRefused lets others go first for a loop when our fence could not be armed a moment
// ago.
func vacantFenceRefused(now time.Time, v *state.View) Verdict {
	end := fenceBackoffEnd(now, v)
	if end.IsZero() {
		return pass("the fence can be armed, as far as known")
	}
	return wait("the fence could not be armed: %s; others may lead", v.Fence.Problem).until(end)
}

// vacantWatchdog excludes from the election a node that must have a watchdog and cannot arm it. It
// says so in GET /patroni, so that the others do not wait for it.
func vacantWatchdog(now time.Time, v *state.View) Verdict {
	if LacksRequiredWatchdog(now, v) {
		return wait("this node stays out of the election: it %s",
			WhySelfBarred(now, v)).asFailureIf(armingWatchdogFailed(v))
	}
	return pass("the watchdog can be armed, or is not required")
}

// vacantPromised keeps the promise made to a leader while the store was unreachable: that leader
// takes its key again, or stops before the promise ends.
func vacantPromised(now time.Time, v *state.View) Verdict {
	p := &v.Failsafe.Promise
	switch {
	case !v.Before(now, p.Until):
		return pass("we made no failsafe promise")
	case isHandoverComplete(now, v):
		return pass("the leader has stopped, and handed over to us")
	case needsObservationAfterHandover(now, v):
		return act("the leader has handed over to us: is the end of its WAL here?", state.Observe{})
	}
	return wait("%s was accepted as leader while DCS was not accessible: it goes first", p.To).until(p.Until)
}

// vacantNotInFailsafe excludes from the election a node that is not in /failsafe: a leader that is
// cut off from the store does not ask it. It ends when every member of /failsafe answers, none is a
// primary, and each that has data reports its WAL position. An operator who knows that none of them
// can write may delete that key.
func vacantNotInFailsafe(now time.Time, v *state.View) Verdict {
	all := failsafeVoters(v)
	if _, ok := all[v.Self.Name]; ok || len(all) == 0 {
		return pass("we are in /failsafe, or there is none")
	}
	w := askFailsafeMembers(now, v, v.Vacancy.Since)
	remembered := !maps.Equal(all, v.Store.Cluster.Failsafe) // there is no key that an operator could delete
	switch {
	case len(w.polls) > 0:
		return act("this node is not in /failsafe: does one of its members lead without DCS?", w.polls...)
	case w.name == "":
		return awaitFailsafePositions(now, v)
	case remembered && isFailoverCandidate(now, v):
		return pass("the store has lost /failsafe, and an operator named this node")
	case remembered:
		return wait("this node was not in /failsafe when the store lost it, and %s may lead without DCS "+
			"(if it cannot: tanistctl failover --candidate %s)", w.name, v.Self.Name)
	}
	return wait("this node is not in /failsafe, and %s may lead without DCS and without asking us (if it cannot, "+
		"delete /failsafe by hand)", w.name)
}

// vacantFailsafeStart keeps a node out of the election for W after its own start: it may have made
// a promise that it does not remember. It ends when every member of /failsafe answers and none is a
// primary, as any leader that got a promise is among them.
func vacantFailsafeStart(now time.Time, v *state.View) Verdict {
	end := v.Self.Started.Add(v.LongestTTL(now))
	switch {
	case !v.Before(now, end):
		return pass("no promise can be older than this run of the agent")
	case len(v.Store.Cluster.Failsafe) == 0:
		return pass("there is no /failsafe")
	case isHandoverComplete(now, v):
		return pass("the leader has stopped, and handed over to us")
	case needsObservationAfterHandover(now, v):
		return act("the leader has handed over to us: is the end of its WAL here?", state.Observe{})
	}
	w := askFailsafeMembers(now, v, v.Self.Started)
	return w.verdict("checking whether this node made a promise to a member of /failsafe before this agent started",
		wait("this agent may have accepted a leader before it started, and %s may be that one", w.name).until(end))
}

// vacantSession renews the session first if less than half of it is left.
func vacantSession(now time.Time, v *state.View) Verdict {
	if !sessionTooOld(now, v) {
		return pass("the session was renewed recently")
	}
	return act("renewing the session before an election", keepSession(now, v))
}

// successorHeadStart is how long other members wait for the one that a leader has handed over to.
const successorHeadStart = time.Second

// vacantHeir gives priority to the member for which the last leader released its key: that member
// has all the leader's WAL.
func vacantHeir(now time.Time, v *state.View) Verdict {
	last, end := v.Vacancy.Last, v.Vacancy.Since.Add(successorHeadStart)
	if last == nil || last.Data.TanistHeir == "" || last.Data.TanistHeir == v.Self.Name || !v.Before(now, end) {
		return pass("the key was not released for another member, or was released a while ago")
	}
	return wait("%s has handed over to %s", last.Name, last.Data.TanistHeir).until(end)
}

// vacantLeaseAlive waits while any other member's key still says that its server runs as
// primary: a store may end a session early, and that server may not know yet. It ends when the key
// disappears or changes, when that node answers that it is not writable, or after W (safety 3.1).
func vacantLeaseAlive(now time.Time, v *state.View) Verdict {
	primaries := otherPrimaries(v)
	if len(primaries) == 0 {
		return pass("no other member says that it runs as primary")
	}
	end := v.Vacancy.Since.Add(v.LongestTTL(now))
	if !v.Before(now, end) {
		return pass("the last leader's authority is over, whatever its member key says")
	}
	w := askFormerWriters(now, v, primaries, v.Vacancy.Since, deniesWriting)
	return w.verdict("is "+strings.Join(w.asked, " or ")+" still writable?",
		wait("the leader key is gone, but %s may still be writable", w.name).until(end))
}

// vacantStoreChanged keeps a candidate out of the election when it has noticed that the store was
// wiped, restored or replaced: an empty store looks vacant to everybody at once, while the leader
// is alive. It ends after W, or when all members answer that they are not writable. The node that
// was that leader waits, like a leader, for the members that it knew. All members get a moment to
// announce themselves, because this node may have been disconnected for a long time.
func vacantStoreChanged(now time.Time, v *state.View) Verdict {
	if !v.StoreChanged() {
		return pass("the store is the one in which we knew the cluster")
	}
	end := v.Changed.Since.Add(v.LongestTTL(now))
	if soon := v.Changed.Since.Add(announceTimeout(v)); v.Before(now, soon) {
		return wait("%s: waiting for other members to announce themselves", v.Changed.Why).until(end)
	}
	if slices.Contains(v.Changed.Leaders, v.Self.Name) {
		if missing := missingMembers(v); len(missing) > 0 && !isFailoverCandidate(now, v) {
			return wait("%s while we led: waiting for %s, for another leader, or for a request to fail over to %s",
				v.Changed.Why, strings.Join(missing, ", "), v.Self.Name)
		}
	}
	if !v.Before(now, end) {
		return pass("all authority from the old store has ended")
	}
	return awaitOldMembersNotWritable(now, v, end)
}

// awaitOldMembersNotWritable waits until every member of the old store, and every member of this
// one, replies that it is not writable. That is enough only if this node kept up with the old
// store. The last leader's reply alone would do if it were certain who that is, but a node that was
// disconnected may have missed a leader.
func awaitOldMembersNotWritable(now time.Time, v *state.View, end time.Time) Verdict {
	if v.Changed.Blind {
		return wait("%s, and we had no contact with it for a while before: the last leader may be alive",
			v.Changed.Why).until(end)
	}
	w := askFormerWriters(now, v, oldAndNewMembers(v), v.Changed.Since, deniesWriting)
	if w.name == "" && len(v.Changed.Leaders) == 0 {
		return wait("%s: the last leader may be alive", v.Changed.Why).until(end)
	}
	return w.verdict(v.Changed.Why+": is "+strings.Join(w.asked, " or ")+" writable?",
		wait("%s: %s may be writable", v.Changed.Why, w.name).until(end))
}

// vacantCandidateNamed lets the candidate of a switchover or failover go first, as long as it
// answers as a standby that may lead.
func vacantCandidateNamed(now time.Time, v *state.View) Verdict {
	f := v.Store.Cluster.Failover
	if f == nil || f.Candidate == "" || f.Candidate == v.Self.Name ||
		!v.RequestDue(now, f) || f.Version == v.FailedRequest {
		return pass("no other candidate is named")
	}
	m := v.Store.Cluster.Member(f.Candidate)
	end := v.Vacancy.Since.Add(v.LongestTTL(now))
	p := v.Peers[f.Candidate]
	asked := hasAnswer(v, f.Candidate, v.Vacancy.Since)
	self, _ := state.LocalPosition(&v.Local)
	switch {
	case m == nil || !v.Before(now, end) || v.Candidate(m, nil).Barred() != "":
		return pass("the named candidate " + f.Candidate + " cannot lead")
	case f.Leader != "" && v.ElectionCandidate(m, nil).Barred() != "":
		// Its leader died before it was made synchronous.
		return pass("the named candidate " + f.Candidate + " " + v.ElectionCandidate(m, nil).Barred())
	case asked && (!p.Answer.Reachable || !p.Answer.InRecovery):
		return pass("the named candidate " + f.Candidate + " does not answer as a standby")
	case asked && v.Candidate(m, &p.Answer).Barred() != "":
		return pass("the named candidate " + f.Candidate + " " + v.Candidate(m, &p.Answer).Barred())
	case asked && f.Leader != "" && comparePositions(p.Answer.Position, self) < 0 && !switchesStandbyLeader(v):
		// Its leader died before the switchover. Losing no rows matters more than the request.
		return pass("the named candidate " + f.Candidate + " lacks part of the WAL that is here")
	case v.Vacancy.Last != nil && v.Vacancy.Last.Data.TanistHeir == f.Candidate &&
		v.Before(now, v.Vacancy.Since.Add(state.MaxPublishDelay)):
		// It has just replied to the last leader, and a poll would only delay it.
	default:
		if polls := ask(now, v, m, v.Vacancy.Since, maxAwaitedAge); len(polls) > 0 {
			return act("can the named candidate "+f.Candidate+" lead?", polls...)
		}
	}
	return wait("waiting for %s, the named candidate", f.Candidate).until(end)
}

// vacantHandedToUs takes a key that the last leader released for us, after it had stopped and we
// had all of its WAL: nobody needs to be asked.
func vacantHandedToUs(now time.Time, v *state.View) Verdict {
	switch {
	case !isHandoverComplete(now, v):
		return pass("the key was not released for us")
	case v.Store.Urgent:
		return act("the leader has handed over to us: is its key still free?", state.LoadCluster{})
	}
	return act("the leader has handed over to us", acquireAction(v))
}

// vacantNotFounded waits for W when the cluster has no /initialize although we have data: the store
// may have been wiped, and a leader may be alive. A server that is found running as primary is that
// leader.
func vacantNotFounded(now time.Time, v *state.View) Verdict {
	end := v.Vacancy.Since.Add(v.LongestTTL(now))
	if v.SystemID() != "" || (v.IsPrimary() && !v.IsClosedToClients()) || !v.Before(now, end) || v.StoreChanged() {
		return pass("the cluster is known in the store, or enough time has passed")
	}
	if v.Store.Cluster.Initialize != nil {
		return wait("another node is bootstrapping the cluster %s again although there is data here; waiting",
			v.Self.Scope)
	}
	return wait("the store does not know the cluster, but there is data here: " +
		"waiting for a leader that may be alive").until(end)
}

// vacantUnproven refuses a failover in maintenance mode as long as the last leader has not said
// that it cannot write: nobody would stop its server.
func vacantUnproven(now time.Time, v *state.View) Verdict {
	if v.Pause.Since.IsZero() || v.IsPrimary() || lastLeaderStopped(now, v, v.Vacancy.Since) {
		return pass("the cluster is not in maintenance mode, or nobody else can write")
	}
	last, member := lastLeader(v)
	w := askFormerWriters(now, v, formerWriters{last: member}, v.Vacancy.Since, deniesWriting)
	switch f := v.Store.Cluster.Failover; {
	case len(w.polls) > 0 && (f == nil || !hasAnswer(v, last, v.Vacancy.Since)): // one answer settles a request
		return act("does "+last+" still write?", w.polls...)
	case isBeingAsked(v, last):
		return wait("does %s still write?", last)
	case f == nil:
		return wait("%s may still write: nobody would stop it in maintenance mode", cmp.Or(last, "the last leader"))
	default:
		why := "in maintenance mode nobody stops " + cmp.Or(last, "the last leader") +
			", which does not say that it cannot write; end maintenance mode for a failover"
		return act("the failover is refused: "+why, state.ClearFailover{Version: f.Version, Why: why})
	}
}

// vacantResumed keeps a node out of the election for W after maintenance mode has ended: the leader
// of that time has no fence, and may not know yet that the mode has ended. The wait ends when that
// leader answers that it does not write.
func vacantResumed(now time.Time, v *state.View) Verdict {
	end, since := v.Pause.Ended.Add(v.LongestTTL(now)), electionSince(v)
	last, member := lastLeader(v)
	switch {
	case v.Pause.Ended.IsZero() || !v.Before(now, end):
		return pass("maintenance mode has not just ended")
	case v.IsPrimary() || lastLeaderStopped(now, v, since):
		return pass("nobody else can write")
	case member == nil:
		return wait("maintenance mode has just ended, and whoever led may still write").until(end)
	}
	w := askFormerWriters(now, v, formerWriters{last: member}, since, deniesWriting)
	return w.verdict("maintenance mode has just ended: does "+last+" still write?",
		wait("maintenance mode has just ended, and %s may still write", last).until(end))
}

// vacantPauseLost keeps a node out of the election when the store was restored in maintenance mode.
// The leader of that time has no guard, and may be cut off from the store. The wait ends when that
// member answers that it does not write, or an operator names this node (safety 9.4).
func vacantPauseLost(now time.Time, v *state.View) Verdict {
	last := v.Pause.Internal.Lost.Leader
	switch {
	case last == "":
		return pass("the store was not restored in maintenance mode")
	case v.IsPrimary() || isFailoverCandidate(now, v):
		return pass("the server is a primary already, or an operator named this node")
	}
	w := askFormerWriters(now, v, formerWriters{last: lastKnownMember(v, last)}, electionSince(v), deniesWriting)
	return w.verdict("the store was restored in maintenance mode: does "+last+" still write?",
		wait("the store was restored in maintenance mode, and %s may still write without a guard "+
			"(if its server is down: tanistctl failover --candidate %s)", last, v.Self.Name))
}

// vacantNewcomer makes a node that has seen no leader since its start wait for the other members to
// announce themselves. After a long outage of the store all member keys have expired, and running
// members return at once. After a shutdown of the whole cluster the last leader may return last: a
// node that lacks some of its WAL waits up to W for it.
func vacantNewcomer(now time.Time, v *state.View) Verdict {
	if v.Vacancy.LastName != "" || v.IsPrimary() {
		return pass("we know who led last")
	}
	lag, end := lagBehindLastLeader(v), v.Vacancy.Since.Add(announceTimeout(v))
	if lag > 0 {
		end = v.Vacancy.Since.Add(v.LongestTTL(now))
	}
	switch {
	case !v.Before(now, end):
		return pass("we have waited for the others")
	case lag > 0:
		why := fmt.Sprintf("this node has just started, and lacks %d bytes of what the last leader had: "+
			"waiting for other members to announce themselves", lag)
		return waitAndObserve(now, v, time.Second, why).until(end)
	}
	return wait("this node has just started: waiting for other members to announce themselves").until(end)
}

// vacantLeftBehind waits for a leader that has shut down cleanly before any standby had all of its
// WAL. It will most likely come back, and a promotion here would lose rows in a planned operation.
// The wait ends after W, or in synchronous mode when that node's member key disappears. Only then
// are the others polled, so that their answers are recent.
func vacantLeftBehind(now time.Time, v *state.View) Verdict {
	end, last := v.Vacancy.Since.Add(v.LongestTTL(now)), v.Vacancy.LastName
	switch {
	case !v.Vacancy.Ended || isFailoverCandidate(now, v) || v.IsPrimary() || lagBehindLastLeader(v) <= 0:
		return pass("we lack no WAL of a leader that shut down cleanly")
	case v.Store.Cluster.Member(last) == nil && v.SyncKey().Leader != "" || !v.Before(now, end):
		return pass(last + " does not come back")
	}
	why := fmt.Sprintf("%s has shut down cleanly with %d bytes of WAL that are not here: waiting for it to come back",
		last, lagBehindLastLeader(v))
	return waitAndObserve(now, v, time.Second, why).until(end)
}
