package rules

import (
	"time"

	"github.com/tanist-ha/tanist/ha/internal/state"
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
	if !v.Lease.Internal.Released || v.Vacancy.LastName != v.Self.Name || !v.Before(now, end) {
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
