package rules

import (
	"time"

	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/internal/output/isotime"
)

// pauseRules disarm whatever would stop the server or reset the machine when the cluster enters
// maintenance mode. They also end that mode at its end time.
var pauseRules = []Rule{
	{"pause.old-fence", evenPaused, unlessWorking(pauseOldFence)},
	{"pause.fence", evenPaused, unlessWorking(pauseFence)},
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

// pauseOldFence takes over the fence that an earlier run of this agent may have left, or one that
// has not acknowledged its order: nobody would extend it, and it would end the server.
func pauseOldFence(now time.Time, v *state.View) Verdict {
	f := &v.Fence
	switch {
	case !v.Self.Fenced || !f.Order.At.IsZero() && f.Failures == 0 || f.Failures >= maxFenceAttempts:
		return pass("this agent has armed a fence itself, or cannot")
	case !v.MayWrite() && (!v.TookOver || v.Settings.StandbyCluster): // else maybe armed for a promotion
		return pass("the server cannot write, and was not about to be promoted")
	case !v.Leads() || v.Local.Obs.Postmaster == nil || !v.Before(now, fenceOrder(now, v).Fast):
		return pass("no server of ours runs under the leader key")
	}
	return act("a fence may still be armed: taking it over to disarm it",
		state.ArmFence{Order: fenceOrder(now, v)})
}

// pauseFence disarms the fence: in maintenance mode the server outlives its agent, and the store.
func pauseFence(now time.Time, v *state.View) Verdict {
	if !v.Self.Fenced || !v.Fence.Armed {
		return pass("no fence is armed")
	}
	if primaryEndsPause(now, v) {
		return pass("the fence is armed for the end of maintenance mode")
	}
	return act("disarming the fence so that the server can outlive its agent",
		state.DisarmFence{Running: v.Local.Obs.Postmaster})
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
		return pass("no such watchdog runs, or it was kept alive a moment ago")
	}
	return act("the watchdog cannot be stopped: keeping it alive", state.ArmWatchdog{Order: watchdogHoldOrder(now, v)})
}

// pauseConfig writes the dynamic configuration that is in effect, if the store has lost it and
// nobody leads. Without it nobody could end maintenance mode. A member that has already read that
// the mode ended goes first: it may lead after W.
func pauseConfig(now time.Time, v *state.View) Verdict {
	switch {
	case v.Store.Cluster.Config != nil || !v.IsVacant() || v.StoreHasOtherCluster():
		return pass("/config exists, or is for a leader to write")
	case v.Before(now, v.Vacancy.Since.Add(2*v.LongestTTL(now))):
		return pass("/config is missing, and a leader may come and write it")
	}
	return leaderConfig(now, v)
}

// pauseEndFence arms the fence before a primary's agent ends maintenance mode at its end time. If
// the agent died just after that write, the others would elect beside a server without a guard. It
// reads the store first: without that the mode goes on, and no guard may stop the server.
func pauseEndFence(now time.Time, v *state.View) Verdict {
	o, s := fenceOrder(now, v), &v.Store
	switch {
	case !primaryEndsPause(now, v) || !awaitsFence(now, v):
		return pass("no primary without a guard is about to end maintenance mode")
	case !v.Before(now, o.Fast):
		return pass("the leader key has to be renewed first")
	case v.Fence.Armed: // it is extended until the mode has ended
	case s.Problem != "" || s.Urgent || !v.IsLaneFree(state.LaneStore):
		return pass("the store has to answer first")
	case s.Sent.Before(v.Settings.PausedUntil):
		return act("maintenance mode has reached its end time: was it extended?", state.LoadCluster{})
	}
	return act("maintenance mode has reached its end time: arming the fence first", state.ArmFence{Order: o})
}

// pauseOver ends maintenance mode at its requested end time. The leader does this. After a long
// time without a leader, any member does it if it knows that the last leader does not write.
func pauseOver(now time.Time, v *state.View) Verdict {
	switch end := v.Settings.PausedUntil; {
	case end.IsZero():
		return pass("maintenance mode has no end time")
	case v.Before(now, end):
		return pass("maintenance mode lasts until " + isotime.Seconds(end))
	case !v.HoldsKey() &&
		!(v.IsVacant() && !v.IsPrimary() && !v.Before(now, v.Vacancy.Since.Add(v.LongestTTL(now)))):
		return pass("the leader will end maintenance mode if it returns soon")
	case v.IsVacant() && !lastLeaderStopped(now, v, v.Vacancy.Since):
		return pass("the last leader may still write, and nothing stops its server: " +
			"maintenance mode lasts until that member returns, or an operator resumes")
	case pauseKeepsPromotedServer(v):
		return pass("a server was promoted by hand, and would be rewound: " +
			"maintenance mode lasts until an operator resumes")
	case v.Store.Cluster.Config == nil || v.Store.Urgent:
		return pass("the dynamic configuration has to be read first")
	case !storeHasPause(v):
		return pass("maintenance mode is set by the embedding program, not by the dynamic configuration")
	case leavesPauseUnended(v):
		return pass("the store refuses the change, and the agent is shutting down")
	case primaryEndsPause(now, v) && awaitsFence(now, v):
		return pass("the fence has to be armed first")
	}
	return act("maintenance mode has reached its end time", resumeConfigWrite(v))
}
