package ha

import (
	"bytes"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/internal/isotime"
	"github.com/tanist-ha/tanist/postgres"
)

// pauseRules disarm whatever would stop the server or reset the machine when the cluster enters maintenance mode. They also end that mode
// at its end time.
var pauseRules = []Rule{
	{"pause.old-fence", pauseOldFence},
	{"pause.fence", pauseFence},
	{"pause.watchdog", pauseWatchdog},
	{"pause.watchdog-hold", pauseWatchdogHold},
	{"pause.config", pauseConfig},
	{"pause.over", pauseOver},
}

// pausedRules say what a node does in maintenance mode: it keeps the leader key where its server is the primary, and touches no server.
var pausedRules = []Rule{
	{"paused.doubt", pausedDoubt},
	{"paused.store-away", pausedStoreAway},
	{"paused.release", pausedRelease},
	{"paused.down", pausedDown},
	{"paused.second", pausedSecond},
	{"paused.last-leader", pausedLastLeader},
	{"paused.acquire", pausedAcquire},
	{"paused.vacant", pausedVacant},
}

func pausedNow(now time.Time, v *View) (bool, string) {
	return v.paused(), "the cluster is not in maintenance mode"
}

// pauseOldFence takes over the fence that an earlier run of this agent may have left: nobody would extend it, and it would end the server.
func pauseOldFence(now time.Time, v *View) Verdict {
	f := &v.Fence
	switch {
	case !v.Self.Fenced || !f.Order.At.IsZero() || f.Failures >= fenceTries:
		return pass("this agent has armed a fence itself, or cannot")
	case !v.mayWrite() && (!v.TookOver || v.Settings.StandbyCluster): // else it may have been armed for a promotion
		return pass("the server cannot write, and was not about to be promoted")
	case !v.leads() || v.Local.Obs.Postmaster == nil || !v.before(now, v.order(now).Fast):
		return pass("no server of ours runs under the leader key")
	}
	return act("an earlier run of this agent may have left a fence: taking it over to disarm it", ArmFence{v.order(now)})
}

// pauseFence disarms the fence: in maintenance mode the server outlives its agent, and the store.
func pauseFence(now time.Time, v *View) Verdict {
	if !v.Self.Fenced || !v.Fence.Armed {
		return pass("no fence is armed")
	}
	return act("disarming the fence so that the server can outlive its agent", DisarmFence{v.Local.Obs.Postmaster})
}

// pauseWatchdog stops the watchdog.
func pauseWatchdog(now time.Time, v *View) Verdict {
	if w := &v.Watchdog; !w.State.Running || w.State.Endless {
		return pass("no watchdog runs, or it cannot be stopped")
	}
	return act("stopping the watchdog", DisarmWatchdog{})
}

// pauseWatchdogHold keeps a watchdog alive that cannot be stopped.
func pauseWatchdogHold(now time.Time, v *View) Verdict {
	w := &v.Watchdog
	if !w.State.Running || !w.State.Endless || v.before(now, w.Order.At.Add(w.State.Timeout/3)) {
		return pass("no such watchdog runs, or it was kept alive a moment ago")
	}
	return act("the watchdog cannot be stopped: keeping it alive", ArmWatchdog{v.holdWatchdog(now)})
}

// pauseConfig writes the dynamic configuration that is in effect, if the store has lost it and nobody
// leads. Without it nobody could end maintenance mode. A member that has read the end of the mode goes
// first: it may lead after W.
func pauseConfig(now time.Time, v *View) Verdict {
	switch {
	case v.Store.Cluster.Config != nil || !v.vacant() || v.foreign():
		return pass("/config exists, or is for a leader to write")
	case v.before(now, v.Vacancy.Since.Add(2*v.longestTTL(now))):
		return pass("/config is missing, and a leader may come and write it")
	}
	return leaderConfig(now, v)
}

// pauseOver ends maintenance mode at its requested end time. The leader does this. After a long time without a leader, any member does that
// knows that the last leader does not write.
func pauseOver(now time.Time, v *View) Verdict {
	switch end := v.Settings.PausedUntil; {
	case end.IsZero():
		return pass("maintenance mode has no end time")
	case v.before(now, end):
		return pass("maintenance mode lasts until " + isotime.Seconds(end))
	case !v.holds() && !(v.vacant() && !v.primary() && !v.before(now, v.Vacancy.Since.Add(v.longestTTL(now)))):
		return pass("the leader will end maintenance mode if it returns soon")
	case v.vacant() && !v.lastLeaderStopped(now, v.Vacancy.Since):
		return pass("the last leader may still write, and nothing stops its server: maintenance mode lasts until that member returns, or an operator resumes")
	case v.Store.Cluster.Config == nil || v.Store.Urgent:
		return pass("the dynamic configuration has to be read first")
	case bytes.Equal(v.resumed().Raw, v.Store.Cluster.Config.Raw):
		return pass("maintenance mode is set by the embedding program, not by the dynamic configuration")
	}
	return act("maintenance mode has reached its end time", v.resumed())
}

// pausedDoubt reads the store first when an acquire or a release had an unknown outcome.
func pausedDoubt(now time.Time, v *View) Verdict {
	if v.Lease.State != LeaseDoubt && v.Lease.State != LeaseLost {
		return pass("it is known whether the leader key is ours")
	}
	return act("is the leader key ours?", LoadCluster{})
}

// pausedStoreAway lets a primary continue without the store.
func pausedStoreAway(now time.Time, v *View) Verdict {
	if v.Store.Problem == "" {
		return pass("the store answers")
	}
	return wait("%s; the server is left as it is", v.storeAway())
}

// pausedRelease releases the leader key when somebody has stopped the server, or made it a standby. A short restart costs nothing.
func pausedRelease(now time.Time, v *View) Verdict {
	end := v.Local.LastAlive.Add(v.Settings.LoopWait)
	if v.Local.Crashed.After(v.Local.LastAlive) { // stopped by hand, or so
		end = v.Local.Crashed.Add(v.Settings.LoopWait)
	}
	switch {
	case !v.holds():
		return pass("we do not hold the leader key")
	case v.leadsStandbys() && v.running():
		return pass("the server of the standby leader runs")
	case v.mayWrite():
		return pass("the server may write")
	case !v.running() && v.before(now, end):
		return wait("the server was stopped manually: keeping the leader key for a moment").until(end)
	case !v.running() && v.Local.Unswept:
		return sweepCrashed()
	}
	return act("the server is no longer a primary: releasing the leader key", v.release(v.state()))
}

func sweepCrashed() Verdict {
	return act("the server crashed: killing its leftover processes before another member may lead",
		RunTask{Task: postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopImmediate, Leftovers: true}, Why: WhyCrash})
}

// pausedDown leaves a stopped server stopped, and an empty data directory empty.
func pausedDown(now time.Time, v *View) Verdict {
	switch {
	case v.running():
		return pass("the server runs")
	case v.Local.Unswept:
		return sweepCrashed()
	case v.noData():
		return wait("the data directory is empty, and is filled after maintenance mode")
	}
	return wait("the server is down, and stays down: restart this member to start it")
}

// pausedSecond leaves a second primary alone: somebody has promoted it by hand. Clients are not sent there.
func pausedSecond(now time.Time, v *View) Verdict {
	l := v.other()
	if !v.mayWrite() || l == nil || l.Name == v.Self.Name {
		return pass("this server is not a second primary")
	}
	return wait("this server accepts writes, and %s leads: stop one of the two before maintenance mode ends, or this one is stopped then", l.Name)
}

// pausedLastLeader lets the last leader take the key again before another primary does.
func pausedLastLeader(now time.Time, v *View) Verdict {
	end, last := v.Vacancy.Since.Add(v.longestTTL(now)), v.Vacancy.LastName
	if !v.vacant() || !v.primary() || last == "" || last == v.Self.Name || !v.before(now, end) {
		return pass("nobody else has to go first")
	}
	return wait("%s led last, and may take the leader key again", last).until(end)
}

// pausedAcquire takes the leader key for a server that is a primary: it led before, or somebody has promoted it.
func pausedAcquire(now time.Time, v *View) Verdict {
	switch {
	case !v.vacant() || !v.primary() || v.closed():
		return pass("somebody leads, or the server is not a primary")
	case v.Store.Urgent:
		return act("is the leader key still free?", LoadCluster{})
	case v.sessionTooOld(now):
		return act("renewing the session before acquiring the leader key", v.keepSession(now))
	}
	return act("our server is the primary: asking for the leader key", v.acquire())
}

// pausedVacant elects nobody in maintenance mode.
func pausedVacant(now time.Time, v *View) Verdict {
	if !v.vacant() {
		return pass("there is a leader key")
	}
	return wait("there is no leader, and no election in maintenance mode: name a candidate, or end maintenance mode")
}

// every, except and these say which rules of a section hold in maintenance mode.
func every(RuleID) bool { return true }

func except(ids ...RuleID) func(RuleID) bool {
	return func(id RuleID) bool { return !slices.Contains(ids, id) }
}

func these(ids ...RuleID) func(RuleID) bool {
	return func(id RuleID) bool { return slices.Contains(ids, id) }
}
