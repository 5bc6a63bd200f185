package rules

import (
	"time"

	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// watchdogRetryInterval is the interval between attempts on a device that fails.
const watchdogRetryInterval = 2 * state.RetryInterval

// whyWatchdogNeeded says why the watchdog must stay on. It is empty if nothing can write or is
// about to.
func whyWatchdogNeeded(now time.Time, v *state.View) string {
	if !v.MayWrite() && v.Leads() && v.Shutdown.IsZero() && v.Before(now, v.Budget().Rule) {
		return "this node is the leader"
	}
	return whyWritesPossible(v)
}

// whyWritesPossible says why a process of the server may accept writes. It is empty if none can.
func whyWritesPossible(v *state.View) string {
	switch t := v.Task; {
	case v.MayWrite():
		return "the server may accept writes"
	case t != nil && t.Task.Kind == postgres.TaskStop && !v.IsFinishingShutdown() &&
		(v.Local.WasPrimary || v.PromotionPending() || !v.Local.Obs.Standby):
		return "the server is being stopped"
	case !v.IsRunning() && !v.Local.Crashed.IsZero() && !leftoversKilledByFence(v) && !leftoversKilledByTask(v):
		return "the server crashed: some of its processes may be left"
	case v.Local.Stale || observedBeforeTask(v):
		return "it is not yet confirmed that the server cannot accept writes"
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
	} else if t.IsTooShort() {
		o.Timeout = max(v.Settings.TTL.Truncate(time.Second), t.Wanted) // it was left running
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

// inheritsWatchdog reports whether a device was left running that this agent should take over.
func inheritsWatchdog(v *state.View) bool {
	return v.Internal.WatchdogLeftRunning && v.Settings.Watchdog.Mode != settings.WatchdogOff && v.Watchdog.Lacks == ""
}

func takeOverWatchdog(now time.Time, v *state.View) Verdict {
	return act("the watchdog was left running: taking it over", state.ArmWatchdog{Order: watchdogHoldOrder(now, v)})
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
		return pass("the watchdog is armed, or watchdog.mode is off")
	case why != "":
		return pass("no watchdog: " + why)
	}
	o := watchdogOrder(now, v)
	if !watchdogOutlivesAuthority(now, v, o) && o.Renewal.After(v.Watchdog.Used) { // once per renewal
		return act("arming the watchdog before the server can accept writes", state.ArmWatchdog{Order: o})
	}
	return act("too little of the leader lease is left for the watchdog: renewing it first", renewAction(now, v))
}
