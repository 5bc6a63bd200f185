package rules

import (
	"fmt"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// watchdogRules manage the watchdog, which resets the machine if this agent and its fence are
// frozen together (safety section 6). It is armed before a server can write, kept alive by
// confirmed renewals alone, and stopped when nothing can write any more.
var watchdogRules = []Rule{
	{"watchdog.check", inParallel(state.LaneWatchdog, watchdogCheck)},
	{"watchdog.refused", reportsFailure(watchdogRefused)},
	{"watchdog.keep", inParallel(state.LaneWatchdog, watchdogKeep)},
	{"watchdog.dismiss", inParallel(state.LaneWatchdog, watchdogDismiss)},
	{"watchdog.hold", inParallel(state.LaneWatchdog, watchdogHold)},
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
	why := requiredWatchdogProblem(now, v)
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
	case (!w.State.Running || (computeWatchdogTimeouts(v).isTooShort() && !w.State.Endless)) &&
		watchdogProblem(now, v) != "":
		return pass("no watchdog: " + watchdogProblem(now, v))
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
	case v.Settings.Watchdog.Mode == settings.WatchdogAutomatic && computeWatchdogTimeouts(v).isTooShort():
		return act("stopping the watchdog: "+watchdogProblem(now, v), state.DisarmWatchdog{})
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

// watchdogTimeouts are the timeouts that the device may have, derived from the ttl of our session.
type watchdogTimeouts struct {
	configured       time.Duration // what the settings ask for
	wanted           time.Duration // configured, limited to the range below
	minimum, maximum time.Duration
}

// computeWatchdogTimeouts computes them. The device must expire before our authority ends, even if
// the renewal that keeps it alive took a second. It must also leave a loop, or a third of the ttl,
// for the next renewal.
func computeWatchdogTimeouts(v *state.View) watchdogTimeouts {
	ttl := v.Settings.TTL
	for _, granted := range []time.Duration{v.Lease.Auth.TTL, v.Session.TTL} {
		if granted > 0 {
			ttl = min(ttl, granted)
		}
	}
	b := state.NewBudget(state.Authority{TTL: ttl}, v.Settings.LoopWait)
	t := watchdogTimeouts{
		minimum:    max(min(v.Settings.LoopWait, ttl/3).Truncate(time.Second), time.Second),
		maximum:    (ttl - b.End.Sub(b.Kill) - time.Second).Truncate(time.Second),
		configured: ttl - v.Settings.Watchdog.SafetyMargin,
	}
	if v.Settings.Watchdog.SafetyMargin < 0 {
		t.configured = ttl / 2
	}
	t.wanted = max(min(t.configured.Truncate(time.Second), t.maximum), t.minimum)
	return t
}

// isTooShort reports whether the settings leave too short a timeout for the device.
func (t watchdogTimeouts) isTooShort() bool { return t.configured < t.minimum }

// watchdogOrder is the request that arms the device now.
func watchdogOrder(now time.Time, v *state.View) state.WatchdogOrder {
	t := computeWatchdogTimeouts(v)
	o := state.WatchdogOrder{Timeout: t.wanted, Least: t.minimum, Most: t.maximum, At: now, Renewal: v.Lease.Auth.Sent}
	w := &v.Watchdog
	if t.isTooShort() && w.State.Running {
		o.Timeout = w.Tried // it cannot be stopped, so it keeps its timeout
	}
	if watchdogStuckWithBadTimeout(v) || t.isTooShort() {
		o.Most = 0
		return o
	}
	o.Before = state.NewBudget(v.Lease.Auth, v.Settings.LoopWait).Kill.Add(-t.wanted)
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

// watchdogStuckWithBadTimeout reports whether a running device has a timeout out of range, did not
// accept the requested one, and cannot be stopped.
func watchdogStuckWithBadTimeout(v *state.View) bool {
	t, w := computeWatchdogTimeouts(v), &v.Watchdog
	return w.State.Running && w.State.Endless && w.Tried == t.wanted &&
		(w.State.Timeout < t.minimum || w.State.Timeout > t.maximum)
}

// isWatchdogArmed reports whether the watchdog is armed as our authority needs it.
func isWatchdogArmed(v *state.View) bool {
	w := &v.Watchdog
	return w.State.Running && w.Order.Most != 0 &&
		!watchdogStuckWithBadTimeout(v) && !computeWatchdogTimeouts(v).isTooShort()
}

// watchdogProblem says why the watchdog cannot be armed, as far as known. It is empty if the
// watchdog is armed, or can be.
func watchdogProblem(now time.Time, v *state.View) string {
	t, w := computeWatchdogTimeouts(v), &v.Watchdog
	switch {
	case v.Self.Watchdog == "":
		return "this node was built without a watchdog"
	case t.isTooShort():
		return fmt.Sprintf("watchdog.safety_margin leaves a watchdog timeout of %s, which is less than %s",
			t.configured, t.minimum)
	case watchdogStuckWithBadTimeout(v):
		return fmt.Sprintf("its timeout is %s, not between %s and %s, and it cannot be stopped",
			w.State.Timeout, t.minimum, t.maximum)
	case isWatchdogArmed(v):
		return ""
	case !w.Failed.IsZero() && v.Before(now, w.Failed.Add(v.Settings.TTL)):
		return w.Problem
	}
	return w.Lacks
}

// requiredWatchdogProblem says why a required watchdog cannot be armed, so that this node may not
// lead. It is empty otherwise.
func requiredWatchdogProblem(now time.Time, v *state.View) string {
	if v.Settings.Watchdog.Mode != settings.WatchdogRequired {
		return ""
	}
	return watchdogProblem(now, v)
}

// armingWatchdogFailed reports whether the last attempt to arm the watchdog failed.
func armingWatchdogFailed(v *state.View) bool { return v.Watchdog.Problem != "" }

// LacksRequiredWatchdog reports whether this node must have a watchdog and cannot arm it, so that
// it does not lead.
func LacksRequiredWatchdog(now time.Time, v *state.View) bool {
	return requiredWatchdogProblem(now, v) != ""
}

// armWatchdogFirst arms the watchdog before a server becomes writable (safety 3.5).
func armWatchdogFirst(now time.Time, v *state.View) Verdict {
	why := watchdogProblem(now, v)
	switch {
	case v.Settings.Watchdog.Mode == settings.WatchdogOff || isWatchdogArmed(v):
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

// DescribeWatchdog says what the watchdog does, for the status. It is empty if none is configured
// and none runs.
func DescribeWatchdog(now time.Time, v *state.View) string {
	w := &v.Watchdog
	ok, _ := watchdogApplies(now, v)
	why := watchdogProblem(now, v)
	switch {
	case !ok:
		return ""
	case isWatchdogArmed(v):
		return fmt.Sprintf("%s, armed: the machine is reset %s after it was last kept alive",
			v.Self.Watchdog, w.State.Timeout)
	case v.Self.Watchdog == "":
		return "not armed: " + why
	case why != "":
		return v.Self.Watchdog + ", not armed: " + why
	}
	return v.Self.Watchdog + ", not armed: this node does not lead"
}

// publishedWatchdogState is the state of the watchdog in the member key.
func publishedWatchdogState(v *state.View) string {
	switch {
	case requiredWatchdogProblem(v.Watchdog.Failed, v) != "":
		return dcs.WatchdogFailed
	case isWatchdogArmed(v) && v.IsPrimary():
		return dcs.WatchdogArmed
	}
	return ""
}

// watchdogFindings describe a watchdog that does less than it is asked to.
func watchdogFindings(now time.Time, v *state.View) (all []finding.Finding) {
	add := func(text string) { all = append(all, finding.New(finding.WatchdogLimited, v.Self.Name, text)) }
	w := &v.Watchdog
	if w.State.Running && w.State.Timeout != w.Order.Timeout {
		add(fmt.Sprintf("the watchdog's timeout is %s instead of %s", w.State.Timeout, w.Order.Timeout))
	}
	if w.State.Running && w.State.Endless {
		add("the watchdog cannot be stopped: the machine is reset if the agent ends")
	}
	if v.Settings.Watchdog.Mode == settings.WatchdogAutomatic && computeWatchdogTimeouts(v).isTooShort() {
		add("no watchdog is used: " + watchdogProblem(now, v))
	}
	return all
}
