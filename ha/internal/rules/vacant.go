package rules

import (
	"time"

	"github.com/tanist-ha/tanist/ha/internal/state"
)

// vacantRules are the election. They say what a node with a data directory does while nobody holds
// the leader key (safety section 3).
var vacantRules = []Rule{
	{"vacant.failover-expired", unlessPaused, inParallel(state.LaneStore, reportsFailure(vacantFailoverExpired))},
	{"vacant.restored", unlessPaused, vacantRestored},
	{"vacant.handed-over", unlessPaused, vacantHandedOver},
	{"vacant.upgraded", unlessPaused, vacantUpgraded},
	{"vacant.resume", unlessPaused, vacantResume},
	{"vacant.accepted", unlessPaused, vacantAccepted},
	{"vacant.down", unlessPaused, vacantDown},
	{"vacant.not-ready", unlessPaused, vacantNotReady},
	{"vacant.starved", unlessPaused, vacantStarved},
	{"vacant.maintenance", unlessPaused, vacantMaintenance},
}

func vacantApplies(_ time.Time, v *state.View) (bool, string) {
	return v.IsVacant(), "there is a leader key"
}

// vacantFailoverExpired clears a manual failover after ten times W, or if there has been a new
// leader since it was requested. The operator accepted the loss of commits for an earlier
// situation. A candidate that runs Patroni or an earlier release would still act on the request.
// A request is also cleared if a member comes back that was absent, or was assumed to be stopped.
func vacantFailoverExpired(now time.Time, v *state.View) Verdict {
	f, why := v.Store.Cluster.Failover, whyFailoverIsOver(now, v)
	if why == "" || v.Store.Urgent {
		return pass("no failover request has expired")
	}
	why = "the failover to " + f.Candidate + " has expired: " + why
	return act(why+" (hint: request it again if it is still needed)", state.ClearFailover{Version: f.Version, Why: why})
}

// vacantRestored keeps a node out of the election after a restore, until it has received WAL from
// the member that the restore names. Only that member is known to have all of the restored data. A
// server that is down stays down meanwhile. A manual failover does not end this wait.
func vacantRestored(now time.Time, v *state.View) Verdict {
	r := v.CurrentRestore()
	switch {
	case v.MustSwitchData():
		return wait("%s, and this member still has its former data directory", restoreCause(r))
	case v.HasWALAfterRestore() || r.Member == v.Self.Name:
		return pass("there was no restore, or this node has the restored data")
	case v.IsRunning() && v.Local.Obs.SQL == nil:
		return waitAndObserve(now, v, state.RetryInterval, whyNoSQL(v))
	}
	return awaitFirstLeader(r)
}

// handedOverGrace is how long the node that has released the key stays out of the election.
const handedOverGrace = 5 * time.Second

// vacantHandedOver gives another member time to acquire the leader key that this node has just
// released. The wait ends after a second if no member is about to take over, because none is
// eligible or they are waiting for this node. The other members may wait for this node only for W,
// so this wait lasts half of W at most, unless a crashed primary has handed over to its synchronous
// standby.
func vacantHandedOver(now time.Time, v *state.View) Verdict {
	const why = "this node has released the leader key: waiting for the new leader"
	end := v.Vacancy.Since.Add(min(handedOverGrace, v.LongestTTL(now)/2))
	pollFrom := v.Vacancy.Since.Add(successorHeadStart)
	// This server is ahead of the standby, so it would win again if it ran.
	if l := v.LastTask; l != nil && l.Why == state.WhyCatchUp {
		end = v.Vacancy.Since.Add(handedOverGrace + v.LongestTTL(now))
	}
	switch {
	case !v.Lease.Internal.Released || v.Vacancy.LastName != v.Self.Name || !v.Before(now, end):
		return pass("we have not just handed over")
	case v.Before(now, pollFrom):
		return wait(why).until(end)
	}
	name, isKnown, polls := memberAboutToLead(now, v, pollFrom)
	if isKnown && name == "" {
		return pass("no other member is about to take over")
	}
	return act(why, polls...).until(end).yieldingTo(name)
}

// vacantUpgraded acquires the leader key before starting the server, if an operator has adopted
// this data directory with tanistctl adopt-upgrade. The server then starts as the primary, and
// keeps its unlogged tables (safety 17.3). While this node is not eligible for promotion, its
// server stays down. If the server has already run since that command and another member's server
// is running, a normal election takes place.
func vacantUpgraded(now time.Time, v *state.View) Verdict {
	if !awaitsFirstStart(v) {
		return pass("this is not the first start after a major upgrade")
	}
	switch end := v.Vacancy.Since.Add(announceTimeout(v)); {
	case v.Store.Cluster.Upgrade.Rollback && v.Local.StartFailures >= maxFirstStarts:
		return pass("the old version has failed to start three times, and the leader key would be released at once")
	case !hasRunSinceUpgrade(v):
	case otherServerRuns(v):
		return pass("the server has run since the upgrade, and another member's server is running: the DCS may " +
			"have been restored from a backup")
	case v.Before(now, end):
		return wait("the server has run since the upgrade: waiting for other members to register in the DCS").until(end)
	}
	return requestKey(upgradeCause(v)+": asking for the leader key", resumeRequest(v))
}

// vacantResume asks for the leader key before the server is started, if this node was the last
// leader, shut down cleanly, and is the only member. The server then starts as the primary, and
// keeps its unlogged tables (safety 3.7).
func vacantResume(now time.Time, v *state.View) Verdict {
	if why := whyCannotResume(v); why != "" {
		return pass(why)
	}
	if end := v.Vacancy.Since.Add(announceTimeout(v)); v.Vacancy.LastName == "" && v.Before(now, end) {
		return wait("this node was the last leader: waiting for other members to register in the DCS").until(end)
	}
	const why = "there has been no other leader since our clean shutdown: asking for the leader key"
	return requestKey(why, resumeRequest(v))
}

// vacantAccepted makes the server stream from a leader that this node has accepted in failsafe
// mode, and starts it if it is down. Synchronous commits may be waiting for this standby. Nothing
// is rewound or discarded until the DCS shows that leader again.
func vacantAccepted(now time.Time, v *state.View) Verdict { return followAcceptedLeader(now, v) }

// vacantDown starts the server as a standby without an upstream: only a running server can report
// its position and be promoted at once. In a standby cluster, a clone that has not reached
// consistency yet streams the missing WAL from the remote primary.
func vacantDown(now time.Time, v *state.View) Verdict {
	if v.IsRunning() {
		return pass("the server runs")
	}
	if d := startIncompleteFromRemote(now, v); d.matched {
		return d
	}
	return act("starting as a secondary", standbyStart(v, ""))
}

// vacantNotReady waits until the server accepts connections and reports its WAL position.
func vacantNotReady(now time.Time, v *state.View) Verdict {
	if v.Local.Obs.SQL != nil {
		return pass("the server accepts connections")
	}
	interval := state.RetryInterval
	if v.Local.Obs.Refused {
		interval = observeBackoff(v)
	}
	return waitAndObserve(now, v, interval, whyNoSQL(v))
}

// vacantStarved restarts a standby that cannot be promoted because a parameter is lower than it was
// on the primary. It does not wait for other members, because there is no leader.
func vacantStarved(now time.Time, v *state.View) Verdict { return leaderStarved(now, v) }

// vacantMaintenance keeps a standby out of the election while it completes a start or a request in
// maintenance mode. Only the last leader, its successor and a named candidate go on.
func vacantMaintenance(now time.Time, v *state.View) Verdict {
	if !isSidelinedByPause(now, v) {
		return pass("there is no maintenance mode, or this node was the leader or is the chosen one")
	}
	return pausedVacant(now, v)
}
