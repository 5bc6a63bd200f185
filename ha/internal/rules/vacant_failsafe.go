package rules

import (
	"maps"
	"time"

	"github.com/tanist-ha/tanist/ha/internal/state"
)

// These rules of vacantRules keep a node out of the election while another may lead by failsafe
// mode (safety section 10).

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
	polls, missing := failsafeMemberPolls(now, v, v.Vacancy.Since)
	remembered := !maps.Equal(all, v.Store.Cluster.Failsafe) // there is no key that an operator could delete
	switch {
	case len(polls) > 0:
		return act("this node is not in /failsafe: does one of its members lead without DCS?", polls...)
	case missing == "":
		return awaitFailsafePositions(now, v)
	case remembered && isFailoverCandidate(now, v):
		return pass("the store has lost /failsafe, and an operator named this node")
	case remembered:
		return wait("this node was not in /failsafe when the store lost it, and %s may lead without DCS "+
			"(if it cannot: tanistctl failover --candidate %s)", missing, v.Self.Name)
	}
	return wait("this node is not in /failsafe, and %s may lead without DCS and without asking us (if it cannot, "+
		"delete /failsafe by hand)", missing)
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
	polls, missing := failsafeMemberPolls(now, v, v.Self.Started)
	switch {
	case len(polls) > 0:
		return act("checking whether this node made a promise to a member of /failsafe before this agent started",
			polls...)
	case missing == "":
		return pass("every member of /failsafe answers, and none is a primary")
	}
	return wait("this agent may have accepted a leader before it started, and %s may be that one", missing).until(end)
}
