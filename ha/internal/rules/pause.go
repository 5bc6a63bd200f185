package rules

import (
	"time"

	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/internal/isotime"
)

// pauseRules disarm the guard and the watchdog when the cluster enters maintenance mode, so that
// neither stops the server or resets the machine. They also end maintenance mode at its scheduled
// end time.
var pauseRules = []Rule{
	{"pause.old-fence", evenPaused, unlessWorking(pauseOldFence)},
	{"pause.fence", evenPaused, unlessWorking(pauseFence)},
	{"pause.old-watchdog", evenPaused, unlessWorking(pauseOldWatchdog)},
	{"pause.watchdog", evenPaused, unlessWorking(pauseWatchdog)},
	{"pause.watchdog-hold", evenPaused, unlessWorking(pauseWatchdogHold)},
	{"pause.config", evenPaused, pauseConfig},
	{"pause.end-fence", evenPaused, unlessWorking(pauseEndFence)},
	{"pause.over", evenPaused, pauseOver},
}

func pauseApplies(now time.Time, v *state.View) (bool, string) {
	return !v.Pause.Since.IsZero(), "the cluster is not in maintenance mode"
}

// unlessWorking wraps the check of a rule that waits for the end of an operator's request or a
// change of role. The rules that end maintenance mode do not wait: such work may need a leader.
func unlessWorking(check checkFunc) checkFunc {
	return func(now time.Time, v *state.View) Verdict {
		if !v.IsPaused() {
			return pass("a request or a change of role is in progress")
		}
		return check(now, v)
	}
}

// pauseOldFence takes over a fence that a previous agent process may have left armed, or that has
// not acknowledged its last order. Nothing would extend its deadline, so it would stop the server.
func pauseOldFence(now time.Time, v *state.View) Verdict {
	f := &v.Fence
	switch {
	case !v.Self.Fenced || !f.Order.At.IsZero() && f.Failures == 0 || f.Failures >= state.MaxFenceAttempts:
		return pass("this agent has armed a fence itself, or cannot")
	case !v.MayWrite() && (!v.TookOver || v.Settings.StandbyCluster): // else maybe armed for a promotion
		return pass("the server cannot accept writes, and was not about to be promoted")
	case !v.Leads() || v.Local.Obs.Postmaster == nil || !v.Before(now, fenceOrder(now, v).Fast):
		return pass("this node has no running server under a valid leader lease")
	}
	return act("a fence may still be armed: taking it over to disarm it",
		state.ArmFence{Order: fenceOrder(now, v)})
}

// pauseFence disarms the fence: in maintenance mode the server keeps running without its agent and
// without the DCS. After the end time of the mode, the fence stays armed only while the DCS
// answers, or if the write that ends the mode has been sent.
func pauseFence(now time.Time, v *state.View) Verdict {
	if !v.Self.Fenced || !v.Fence.Armed {
		return pass("no fence is armed")
	}
	if primaryEndsPause(now, v) && (mayHaveEndedPause(v) || hasReadSincePauseEnd(v)) {
		return pass("the fence is armed for the end of maintenance mode")
	}
	return act("disarming the fence so that the server can outlive its agent",
		state.DisarmFence{Running: v.Local.Obs.Postmaster})
}

// pauseOldWatchdog takes over a watchdog that a previous agent process has left running. Until
// the DCS has been read, the server must be known not to accept writes: maintenance mode may have
// ended since the configuration was cached.
func pauseOldWatchdog(now time.Time, v *state.View) Verdict {
	switch {
	case !inheritsWatchdog(v):
		return pass("no usable watchdog was left running")
	case !v.Store.Known:
		return watchdogTakeOver(now, v)
	}
	return takeOverWatchdog(now, v)
}

// pauseWatchdog stops the watchdog.
func pauseWatchdog(now time.Time, v *state.View) Verdict {
	if w := &v.Watchdog; !w.State.Running || w.State.Endless {
		return pass("no watchdog runs, or it cannot be stopped")
	}
	return act("stopping the watchdog", state.DisarmWatchdog{})
}

// pauseWatchdogHold keeps a watchdog alive that cannot be stopped.
func pauseWatchdogHold(now time.Time, v *state.View) Verdict {
	w := &v.Watchdog
	if !w.State.Running || !w.State.Endless || v.Before(now, w.Order.At.Add(w.State.Timeout/3)) {
		return pass("no unstoppable watchdog is running, or it has just received a keepalive")
	}
	return act("the watchdog cannot be stopped: keeping it alive", state.ArmWatchdog{Order: watchdogHoldOrder(now, v)})
}

// pauseConfig writes the dynamic configuration in effect back to the DCS, if the DCS has lost it
// and there is no leader. Without /config, maintenance mode could not be ended. The rule waits for
// twice W, because a member that has already seen the mode end may become the leader after W.
func pauseConfig(now time.Time, v *state.View) Verdict {
	switch {
	case v.Store.Cluster.Config != nil || !v.IsVacant() || v.StoreHasOtherCluster():
		return pass("/config exists, or it is up to the leader to write it")
	case v.Before(now, v.Vacancy.Since.Add(2*v.LongestTTL(now))):
		return pass("/config is missing, but a new leader may still write it")
	}
	return leaderConfig(now, v)
}

// pauseEndFence arms the fence before the primary's agent ends maintenance mode at its scheduled
// end time. Otherwise, if the agent died just after that write, the other members would elect a new
// leader while this server runs without a guard. The rule reads the DCS first: if the DCS is
// unreachable, maintenance mode continues and the guard must not stop the server. Nor may it do so
// because the DCS has come back just before the leader lease runs out.
func pauseEndFence(now time.Time, v *state.View) Verdict {
	o, b := fenceOrder(now, v), v.Budget()
	switch {
	case !primaryEndsPause(now, v) || !awaitsFence(now, v):
		return pass("no primary without a guard is about to end maintenance mode")
	case !v.Before(now, o.Fast), !v.Fence.Armed && !v.Before(now, b.Rule.Add(-b.Stop)):
		return pass("the leader key has to be renewed first")
	case v.Fence.Armed: // it is extended until the mode has ended
	case !hasReadSincePauseEnd(v) || v.Store.Urgent || !v.IsLaneFree(state.LaneStore):
		return readBeforePauseEnd(v)
	}
	return act("maintenance mode has reached its end time: arming the fence first", state.ArmFence{Order: o})
}

// pauseOver ends maintenance mode at its scheduled end time. Normally the leader does this. After W
// without a leader, any member does it, provided that the last leader is confirmed not to accept
// writes.
func pauseOver(now time.Time, v *state.View) Verdict {
	switch end := v.Settings.PausedUntil; {
	case end.IsZero():
		return pass("maintenance mode has no end time")
	case v.Before(now, end):
		return pass("maintenance mode lasts until " + isotime.Seconds(end))
	case !v.HoldsKey() &&
		!(v.IsVacant() && !v.IsPrimary() && !v.Before(now, v.Vacancy.Since.Add(v.LongestTTL(now)))):
		return pass("the leader will end maintenance mode if it returns soon")
	}
	switch name, polls := pausedLeader(now, v).ask(now, v); {
	case v.IsVacant() && len(polls) > 0:
		return act(
			"maintenance mode has reached its end time: checking whether "+name+" still accepts writes", polls...)
	case v.IsVacant() && name != "":
		return pass("the last leader may still accept writes, and is not fenced: maintenance mode stays on until " +
			"that member returns, or an operator runs tanistctl resume")
	case pauseKeepsPromotedServer(v):
		return pass("a server was promoted by hand, and would be rewound: maintenance mode stays on until an " +
			"operator runs tanistctl resume")
	case v.Store.Cluster.Config == nil || v.Store.Urgent:
		return pass("the dynamic configuration has to be read first")
	case !storeHasPause(v):
		return pass("maintenance mode is set by the embedding program, not by the dynamic configuration")
	case leavesPauseUnended(v):
		return pass("the DCS refuses the change, and the agent is shutting down")
	case primaryEndsPause(now, v) && awaitsFence(now, v):
		return pass("the fence has to be armed first")
	case primaryEndsPause(now, v) && v.Fence.Armed && !mayHaveEndedPause(v) && !hasReadSincePauseEnd(v):
		return readBeforePauseEnd(v) // a write without an answer would keep the fence armed
	}
	return act("maintenance mode has reached its end time", resumeConfigWrite(v))
}
