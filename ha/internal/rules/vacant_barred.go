package rules

import (
	"maps"
	"time"

	"github.com/tanist-ha/tanist/ha/internal/report"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// barringRules keep a node that may not lead out of the election.
var barringRules = []Rule{
	{"vacant.not-allowed", unlessPaused, vacantNotAllowed},
	{"vacant.unfit", unlessPaused, reportsFailure(vacantUnfit)},
	{"vacant.forbidden", unlessPaused, reportsFailure(vacantForbidden)},
	{"vacant.fence-refused", unlessPaused, reportsFailure(vacantFenceRefused)},
	{"vacant.watchdog", unlessPaused, vacantWatchdog},
	{"vacant.promised", unlessPaused, vacantPromised},
	{"vacant.not-in-failsafe", unlessPaused, vacantNotInFailsafe},
	{"vacant.failsafe-start", unlessPaused, vacantFailsafeStart},
	{"vacant.session", unlessPaused, vacantSession},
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
// takes its key again, or stops before the promise ends. A failover is refused if that leader has
// asked again since: it acknowledges commits that the operator has not agreed to lose.
func vacantPromised(now time.Time, v *state.View) Verdict {
	p, f := &v.Failsafe.Promise, v.Store.Cluster.Failover
	switch {
	case !v.Before(now, p.Until):
		return pass("we made no failsafe promise")
	case isHandoverComplete(now, v):
		return pass("the leader has stopped, and handed over to us")
	case needsObservationAfterHandover(now, v):
		return act("the leader has handed over to us: is the end of its WAL here?", state.Observe{})
	case f != nil && f.Leader == "" && p.Until.After(v.RequestSeen.Add(v.LongestTTL(now))):
		why := p.To + " still leads in failsafe mode; stop its agent first, or restore its access to the store"
		return act("the failover is refused: "+why, state.ClearFailover{Version: f.Version, Why: why})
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
