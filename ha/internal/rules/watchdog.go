package rules

import (
	"time"

	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// watchdogRules manage the watchdog, which resets the machine if this agent and its guard are both
// frozen (safety section 6). The agent arms the watchdog before the server can accept writes. It
// keeps the watchdog alive only when the DCS has confirmed a renewal of the leader key, and stops
// it when the server can no longer accept writes.
var watchdogRules = []Rule{
	{"watchdog.check", unlessPaused, inParallel(state.LaneWatchdog, watchdogCheck)},
	{"watchdog.refused", unlessPaused, reportsFailure(watchdogRefused)},
	{"watchdog.keep", unlessPaused, inParallel(state.LaneWatchdog, watchdogKeep)},
	{"watchdog.take-over", unlessPaused, inParallel(state.LaneWatchdog, watchdogTakeOver)},
	{"watchdog.dismiss", unlessPaused, inParallel(state.LaneWatchdog, watchdogDismiss)},
	{"watchdog.hold", unlessPaused, inParallel(state.LaneWatchdog, watchdogHold)},
}

func watchdogApplies(_ time.Time, v *state.View) (bool, string) {
	return v.Settings.Watchdog.Mode != settings.WatchdogOff || v.Watchdog.State.Running, "no watchdog is configured"
}

// watchdogCheck checks once per loop whether the watchdog could be armed, so that a node that
// requires one knows before an election that it has none.
func watchdogCheck(now time.Time, v *state.View) Verdict {
	w := &v.Watchdog
	switch {
	case v.Self.Watchdog == "" || w.State.Running:
		return pass("there is no watchdog, or it is running")
	case v.Before(now, w.Checked.Add(v.Settings.LoopWait)):
		return pass("checked this loop")
	}
	return act("checking whether the watchdog can be armed", state.CheckWatchdog{})
}

// watchdogRefused demotes a leader that must have a watchdog and cannot arm it.
func watchdogRefused(now time.Time, v *state.View) Verdict {
	why := v.RequiredWatchdogProblem(now)
	switch {
	case why == "":
		return pass("the watchdog is armed, can be, or is not required")
	case !v.HoldsKey() || !v.MayWrite():
		return pass("this server cannot accept writes as the leader")
	case v.Task != nil && v.Task.Task.Kind == postgres.TaskStop:
		return pass("the server is being stopped")
	}
	return demote(now, v, stopDeadline(now, v), "demoting self because a watchdog is required: "+why)
}

// watchdogKeep keeps the watchdog alive, once for each renewal that the DCS has confirmed, and only
// if the device then fires before our leader lease expires. It also arms the watchdog for a server
// that already accepts writes: one that was adopted, or whose watchdog became available late. When
// ttl changes, so does the watchdog's timeout.
func watchdogKeep(now time.Time, v *state.View) Verdict {
	w := &v.Watchdog
	o := watchdogOrder(now, v)
	switch {
	case !v.Leads() || v.Settings.Watchdog.Mode == settings.WatchdogOff:
		return pass("we do not hold the leader key, or watchdog.mode is off")
	case !w.State.Running && !v.MayWrite():
		return pass("the server cannot accept writes yet")
	case (!w.State.Running || (v.WatchdogTimeouts().IsTooShort() && !w.State.Endless)) &&
		v.WatchdogProblem(now) != "" && !inheritsWatchdog(v):
		return pass("no watchdog: " + v.WatchdogProblem(now))
	case !o.Renewal.After(w.Used) && w.State.Running && w.Tried == o.Timeout:
		return pass("the watchdog was kept alive after the last renewal")
	case !w.Failed.IsZero() && v.Before(now, w.Failed.Add(watchdogRetryInterval)):
		return pass("the watchdog was not kept alive: " + w.Problem)
	case !watchdogOutlivesAuthority(now, v, o) && (w.State.Running || o.Renewal.After(w.Used)):
		return act("the leader key was renewed: keeping the watchdog alive", state.ArmWatchdog{Order: o})
	case w.State.Running || !v.HoldsKey():
		return pass("the renewal took so long that the watchdog would fire after the leader lease has expired")
	case letsKeyExpire(v):
		return pass("the disk hangs, so the leader lease is not renewed for the watchdog")
	}
	return act("too little of the leader lease is left for the watchdog: renewing it first", renewAction(now, v))
}

// watchdogTakeOver opens a watchdog that a previous agent process has left running, so that it can
// be stopped or kept alive. That restarts its timer, so the rule waits until the server is known
// not to accept writes. It tries once, because the device may belong to another process.
func watchdogTakeOver(now time.Time, v *state.View) Verdict {
	switch l := &v.Local; {
	case !inheritsWatchdog(v):
		return pass("no usable watchdog was left running")
	case !l.Known || l.Unswept || !v.IsRunning() && l.Obs.DataDir == postgres.DataDirUnreadable:
		return pass("processes of an earlier server may be left")
	case whyWritesPossible(v) != "":
		return pass(whyWritesPossible(v))
	}
	return takeOverWatchdog(now, v)
}

// watchdogDismiss stops the watchdog when the server cannot accept writes: it is down, or is a
// standby with no promotion pending. If stopping the server has failed, the watchdog stays on.
func watchdogDismiss(now time.Time, v *state.View) Verdict {
	w := &v.Watchdog
	switch {
	case !w.State.Running || w.State.Endless:
		return pass("the watchdog does not run, or cannot be stopped")
	case v.Settings.Watchdog.Mode == settings.WatchdogOff:
		return act("watchdog.mode is off: stopping the watchdog", state.DisarmWatchdog{})
	case v.Settings.Watchdog.Mode == settings.WatchdogAutomatic && v.WatchdogTimeouts().IsTooShort():
		return act("stopping the watchdog: "+v.WatchdogProblem(now), state.DisarmWatchdog{})
	}
	if why := whyWatchdogNeeded(now, v); why != "" {
		return pass(why)
	}
	return act("the server cannot accept writes: stopping the watchdog", state.DisarmWatchdog{})
}

// watchdogHold keeps a watchdog that cannot be stopped alive while the server cannot accept writes:
// otherwise each demotion would reset the machine.
func watchdogHold(now time.Time, v *state.View) Verdict {
	w := &v.Watchdog
	switch {
	case !w.State.Running || !w.State.Endless:
		return pass("the watchdog does not run, or can be stopped")
	case v.Before(now, w.Order.At.Add(w.State.Timeout/3)):
		return pass("the watchdog was kept alive a moment ago")
	case whyWatchdogNeeded(now, v) != "":
		return pass(whyWatchdogNeeded(now, v))
	}
	return act("the server cannot accept writes, and the watchdog cannot be stopped: keeping it alive",
		state.ArmWatchdog{Order: watchdogHoldOrder(now, v)})
}
