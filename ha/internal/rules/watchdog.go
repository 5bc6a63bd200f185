package rules

import (
	"time"

	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// watchdogRules manage the watchdog, which resets the machine if this agent and its fence are
// frozen together (safety section 6). It is armed before a server can write, kept alive by
// confirmed renewals alone, and stopped when nothing can write any more.
var watchdogRules = []Rule{
	{"watchdog.check", unlessPaused, inParallel(state.LaneWatchdog, watchdogCheck)},
	{"watchdog.refused", unlessPaused, reportsFailure(watchdogRefused)},
	{"watchdog.keep", unlessPaused, inParallel(state.LaneWatchdog, watchdogKeep)},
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
		return pass("nothing can write here")
	case v.Task != nil && v.Task.Task.Kind == postgres.TaskStop:
		return pass("the server is being stopped")
	}
	return demote(now, v, stopDeadline(now, v), "demoting self because a watchdog is required: "+why)
}

// watchdogKeep keeps the watchdog alive, once for each renewal that the store has confirmed, and
// only if the device then expires before our authority does. It also arms the watchdog for a server
// that already writes: one that was adopted, or whose watchdog became available late. A changed ttl
// changes its timeout.
func watchdogKeep(now time.Time, v *state.View) Verdict {
	w := &v.Watchdog
	o := watchdogOrder(now, v)
	switch {
	case !v.Leads() || v.Settings.Watchdog.Mode == settings.WatchdogOff:
		return pass("we do not hold the leader key, or want no watchdog")
	case !w.State.Running && !v.MayWrite():
		return pass("nothing can write yet")
	case (!w.State.Running || (v.WatchdogTimeouts().IsTooShort() && !w.State.Endless)) &&
		v.WatchdogProblem(now) != "":
		return pass("no watchdog: " + v.WatchdogProblem(now))
	case !o.Renewal.After(w.Used) && w.State.Running && w.Tried == o.Timeout:
		return pass("the watchdog was kept alive after the last renewal")
	case !w.Failed.IsZero() && v.Before(now, w.Failed.Add(watchdogRetryInterval)):
		return pass("the watchdog was not kept alive: " + w.Problem)
	case !watchdogOutlivesAuthority(now, v, o) && (w.State.Running || o.Renewal.After(w.Used)):
		return act("the leader key was renewed: keeping the watchdog alive", state.ArmWatchdog{Order: o})
	case w.State.Running || !v.HoldsKey():
		return pass("the renewal took so long that the watchdog would outlive it")
	}
	return act("too little authority is left for the watchdog: renewing first", renewAction(now, v))
}

// watchdogDismiss stops the watchdog when nothing can write here: the server is down, or a standby
// with no promotion pending. After a stop that failed it stays on.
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
	return act("nothing can write here: stopping the watchdog", state.DisarmWatchdog{})
}

// watchdogHold keeps alive a device that cannot be stopped, while nothing can write here: otherwise
// each demotion would reset the machine.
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
	return act("nothing can write here, and the watchdog cannot be stopped: keeping it alive",
		state.ArmWatchdog{Order: watchdogHoldOrder(now, v)})
}

// watchdogRetryInterval is the interval between attempts on a device that fails.
const watchdogRetryInterval = 2 * state.RetryInterval

// whyWatchdogNeeded says why the watchdog must stay on. It is empty if nothing can write or is
// about to.
func whyWatchdogNeeded(now time.Time, v *state.View) string {
	switch t := v.Task; {
	case v.MayWrite():
		return "the server may write"
	case t != nil && t.Task.Kind == postgres.TaskStop && !v.IsFinishingShutdown() &&
		(v.Local.WasPrimary || v.PromotionPending() || !v.Local.Obs.Standby):
		return "the server is being stopped"
	case !v.IsRunning() && !v.Local.Crashed.IsZero() && !leftoversKilledByFence(v) && !leftoversKilledByTask(v):
		return "the server crashed: some of its processes may be left"
	case v.Leads() && v.Shutdown.IsZero() && v.Before(now, v.Budget().Rule):
		return "we lead"
	case v.Local.Stale || observedBeforeTask(v):
		return "it is not yet confirmed that nothing can write"
	}
	return ""
}

// leftoversKilledByFence reports whether the fence has killed any leftover processes of a crashed
// server. It does so before it disarms, and before it is armed for the next server.
func leftoversKilledByFence(v *state.View) bool {
	f := &v.Fence
	armedForNext := f.Order.Postmaster == nil && !f.Order.At.Before(v.Local.Crashed)
	return v.Self.Fenced && f.Lost == "" && (!f.Armed || armedForNext)
}

// leftoversKilledByTask reports whether a task on the data directory has succeeded since the crash.
// Such a task begins by killing leftover processes.
func leftoversKilledByTask(v *state.View) bool {
	for _, kind := range []postgres.TaskKind{
		postgres.TaskStop, postgres.TaskRecover, postgres.TaskRewind, postgres.TaskWipe, postgres.TaskClone,
	} {
		if l := v.LastResult(kind); l != nil && l.Fault == nil && l.At.After(v.Local.Crashed) {
			return true
		}
	}
	return false
}

// watchdogOrder is the request that arms the device now.
func watchdogOrder(now time.Time, v *state.View) state.WatchdogOrder {
	t := v.WatchdogTimeouts()
	o := state.WatchdogOrder{Timeout: t.Wanted, Least: t.Minimum, Most: t.Maximum, At: now, Renewal: v.Lease.Auth.Sent}
	w := &v.Watchdog
	if t.IsTooShort() && w.State.Running {
		o.Timeout = w.Tried // it cannot be stopped, so it keeps its timeout
	}
	if v.WatchdogStuckWithBadTimeout() || t.IsTooShort() {
		o.Most = 0
		return o
	}
	o.Before = state.NewBudget(v.Lease.Auth, v.Settings.LoopWait).Kill.Add(-t.Wanted)
	return o
}

// watchdogHoldOrder is the request that keeps an unstoppable device alive while no authority limits
// it.
func watchdogHoldOrder(now time.Time, v *state.View) state.WatchdogOrder {
	o := watchdogOrder(now, v)
	o.Most, o.Before, o.Renewal = 0, time.Time{}, time.Time{}
	return o
}

// watchdogOutlivesAuthority reports whether the device, if armed now, would expire after our
// authority.
func watchdogOutlivesAuthority(now time.Time, v *state.View, o state.WatchdogOrder) bool {
	w, longer := &v.Watchdog, time.Duration(0)
	if w.State.Running && w.Tried == o.Timeout {
		longer = max(w.State.Timeout-o.Timeout, 0)
	}
	return !o.Before.IsZero() && !v.Before(now, o.Before.Add(-longer))
}

// armingWatchdogFailed reports whether the last attempt to arm the watchdog failed.
func armingWatchdogFailed(v *state.View) bool { return v.Watchdog.Problem != "" }

// LacksRequiredWatchdog reports whether this node must have a watchdog and cannot arm it, so that
// it does not lead.
func LacksRequiredWatchdog(now time.Time, v *state.View) bool {
	return v.RequiredWatchdogProblem(now) != ""
}

// armWatchdogFirst arms the watchdog before a server becomes writable (safety 3.5).
func armWatchdogFirst(now time.Time, v *state.View) Verdict {
	why := v.WatchdogProblem(now)
	switch {
	case v.Settings.Watchdog.Mode == settings.WatchdogOff || v.IsWatchdogArmed():
		return pass("the watchdog is armed, or none is wanted")
	case why != "":
		return pass("no watchdog: " + why)
	}
	o := watchdogOrder(now, v)
	if !watchdogOutlivesAuthority(now, v, o) && o.Renewal.After(v.Watchdog.Used) { // once per renewal
		return act("arming the watchdog before the server can accept writes", state.ArmWatchdog{Order: o})
	}
	return act("too little authority is left for the watchdog: renewing first", renewAction(now, v))
}
