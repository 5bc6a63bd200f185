package rules

import (
	"fmt"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// watchdogRules manage the watchdog, which resets the machine if this agent and its fence are
// frozen together (safety section 6). It is armed before a server can write, kept alive by
// confirmed renewals alone, and stopped when nothing can write any more.
var watchdogRules = []Rule{
	{"watchdog.check", beside(state.LaneWatchdog, watchdogCheck)},
	{"watchdog.refused", reportsFailure(watchdogRefused)},
	{"watchdog.keep", beside(state.LaneWatchdog, watchdogKeep)},
	{"watchdog.dismiss", beside(state.LaneWatchdog, watchdogDismiss)},
	{"watchdog.hold", beside(state.LaneWatchdog, watchdogHold)},
}

func watchdogAsked(_ time.Time, v *state.View) (bool, string) {
	return v.Settings.Watchdog.Mode != settings.WatchdogOff || v.Watchdog.State.Running, "no watchdog is configured"
}

// watchdogCheck checks once per loop whether the watchdog could be armed, so that a node that must
// have one knows before it races that it has none.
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
	why := watchdogRefuses(now, v)
	switch {
	case why == "":
		return pass("the watchdog is armed, can be, or is not required")
	case !v.HoldsKey() || !v.MayWrite():
		return pass("nothing can write here")
	case v.Task != nil && v.Task.Task.Kind == postgres.TaskStop:
		return pass("the server is being stopped")
	}
	return demote(v, now, stopBy(now, v), "demoting self because a watchdog is required: "+why)
}

// watchdogKeep keeps the watchdog alive, once for each renewal that the store has confirmed, and
// only if the device then expires before our authority does. It also arms it for a server that
// writes already: one that was adopted, or whose watchdog came late. A changed ttl changes its
// timeout.
func watchdogKeep(now time.Time, v *state.View) Verdict {
	w := &v.Watchdog
	o := watchdogOrder(now, v)
	switch {
	case !v.Leads() || v.Settings.Watchdog.Mode == settings.WatchdogOff:
		return pass("we do not hold the leader key, or want no watchdog")
	case !w.State.Running && !v.MayWrite():
		return pass("nothing can write yet")
	case (!w.State.Running || (watchdogOrderAt(v).short() && !w.State.Endless)) && watchdogTrouble(now, v) != "":
		return pass("no watchdog: " + watchdogTrouble(now, v))
	case !o.Renewal.After(w.Used) && w.State.Running && w.Tried == o.Timeout:
		return pass("the watchdog was kept alive after the last renewal")
	case !w.Failed.IsZero() && v.Before(now, w.Failed.Add(watchdogPause)):
		return pass("the watchdog was not kept alive: " + w.Problem)
	case !watchdogLate(now, v, o) && (w.State.Running || o.Renewal.After(w.Used)):
		return act("the leader key was renewed: keeping the watchdog alive", state.ArmWatchdog{Order: o})
	case w.State.Running || !v.HoldsKey():
		return pass("the renewal took so long that the watchdog would outlive it")
	}
	return act("too little authority is left for the watchdog: renewing first", renewal(now, v))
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
	case v.Settings.Watchdog.Mode == settings.WatchdogAutomatic && watchdogOrderAt(v).short():
		return act("stopping the watchdog: "+watchdogTrouble(now, v), state.DisarmWatchdog{})
	}
	if why := watchdogNeeded(now, v); why != "" {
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
	case watchdogNeeded(now, v) != "":
		return pass(watchdogNeeded(now, v))
	}
	return act("nothing can write here, and the watchdog cannot be stopped: keeping it alive", state.ArmWatchdog{Order: holdWatchdog(now, v)})
}

// watchdogPause is the time between two attempts at a device that does not obey.
const watchdogPause = 2 * state.RetryInterval

// watchdogNeeded says why the watchdog must stay on; "": nothing can write, and nothing is about
// to.
func watchdogNeeded(now time.Time, v *state.View) string {
	switch t := v.Task; {
	case v.MayWrite():
		return "the server may write"
	case t != nil && t.Task.Kind == postgres.TaskStop && !v.IsFinishingShutdown() && (v.Local.WasPrimary || v.PromotionPending() || !v.Local.Obs.Standby):
		return "the server is being stopped"
	case !v.IsRunning() && !v.Local.Crashed.IsZero() && !sweptByFence(v) && !sweptByTask(v):
		return "the server crashed: some of its processes may be left"
	case v.Leads() && v.Shutdown.IsZero() && v.Before(now, v.Budget().Rule):
		return "we lead"
	case v.Local.Stale || observedBeforeTask(v):
		return "it is not yet confirmed that nothing can write"
	}
	return ""
}

// sweptByFence reports whether the fence has swept what a crashed server may have left: it does so
// before it lets go, and before it is armed for the next server.
func sweptByFence(v *state.View) bool {
	f := &v.Fence
	return v.Self.Fenced && f.Lost == "" && (!f.Armed || (f.Order.Postmaster == nil && !f.Order.At.Before(v.Local.Crashed)))
}

// sweptByTask reports whether work on the data directory has succeeded since the crash: it begins
// with a sweep.
func sweptByTask(v *state.View) bool {
	for _, kind := range []postgres.TaskKind{postgres.TaskStop, postgres.TaskRecover, postgres.TaskRewind, postgres.TaskWipe, postgres.TaskClone} {
		if l := v.LastResult(kind); l != nil && l.Fault == nil && l.At.After(v.Local.Crashed) {
			return true
		}
	}
	return false
}

// watchdogTimes are what the device may count, from the ttl of our session.
type watchdogTimes struct {
	asked, want, least, most time.Duration // want is what is asked for, within the bounds
}

// watchdogOrderAt computes them. The device has to end before our authority, also if the renewal
// that keeps it alive took a second; and it must leave the time of a loop, or a third of the ttl,
// to renew in.
func watchdogOrderAt(v *state.View) watchdogTimes {
	ttl := v.Settings.TTL
	for _, granted := range []time.Duration{v.Lease.Auth.TTL, v.Session.TTL} {
		if granted > 0 {
			ttl = min(ttl, granted)
		}
	}
	b := state.NewBudget(state.Authority{TTL: ttl}, v.Settings.LoopWait)
	t := watchdogTimes{least: max(min(v.Settings.LoopWait, ttl/3).Truncate(time.Second), time.Second),
		most: (ttl - b.End.Sub(b.Kill) - time.Second).Truncate(time.Second), asked: ttl - v.Settings.Watchdog.SafetyMargin}
	if v.Settings.Watchdog.SafetyMargin < 0 {
		t.asked = ttl / 2
	}
	t.want = max(min(t.asked.Truncate(time.Second), t.most), t.least)
	return t
}

// short reports whether the settings leave too little for the device to count.
func (t watchdogTimes) short() bool { return t.asked < t.least }

// watchdogOrder is what the device is to be told now.
func watchdogOrder(now time.Time, v *state.View) state.WatchdogOrder {
	t := watchdogOrderAt(v)
	o := state.WatchdogOrder{Timeout: t.want, Least: t.least, Most: t.most, At: now, Renewal: v.Lease.Auth.Sent}
	w := &v.Watchdog
	if t.short() && w.State.Running {
		o.Timeout = w.Tried // it cannot be stopped: it goes on as it is
	}
	if watchdogMisfit(v) || t.short() {
		o.Most = 0
		return o
	}
	o.Before = state.NewBudget(v.Lease.Auth, v.Settings.LoopWait).Kill.Add(-t.want)
	return o
}

// holdWatchdog is the order to a device that cannot be stopped while no authority bounds it.
func holdWatchdog(now time.Time, v *state.View) state.WatchdogOrder {
	o := watchdogOrder(now, v)
	o.Most, o.Before, o.Renewal = 0, time.Time{}, time.Time{}
	return o
}

// watchdogLate reports whether the device, if it began to count now, would outlive our authority.
func watchdogLate(now time.Time, v *state.View, o state.WatchdogOrder) bool {
	w, longer := &v.Watchdog, time.Duration(0)
	if w.State.Running && w.Tried == o.Timeout {
		longer = max(w.State.Timeout-o.Timeout, 0)
	}
	return !o.Before.IsZero() && !v.Before(now, o.Before.Add(-longer))
}

// watchdogMisfit reports whether a device runs that counts too little or too much, was asked for
// something else, and cannot be stopped.
func watchdogMisfit(v *state.View) bool {
	t, w := watchdogOrderAt(v), &v.Watchdog
	return w.State.Running && w.State.Endless && w.Tried == t.want && (w.State.Timeout < t.least || w.State.Timeout > t.most)
}

// watchdogGuards reports whether the watchdog is armed as our authority needs it.
func watchdogGuards(v *state.View) bool {
	w := &v.Watchdog
	return w.State.Running && w.Order.Most != 0 && !watchdogMisfit(v) && !watchdogOrderAt(v).short()
}

// watchdogTrouble says why the watchdog cannot be armed, as far as is known; "": it is armed, or
// may be.
func watchdogTrouble(now time.Time, v *state.View) string {
	t, w := watchdogOrderAt(v), &v.Watchdog
	switch {
	case v.Self.Watchdog == "":
		return "this node was built without a watchdog"
	case t.short():
		return fmt.Sprintf("watchdog.safety_margin leaves a watchdog timeout of %s, which is less than %s", t.asked, t.least)
	case watchdogMisfit(v):
		return fmt.Sprintf("its timeout is %s, not between %s and %s, and it cannot be stopped", w.State.Timeout, t.least, t.most)
	case watchdogGuards(v):
		return ""
	case !w.Failed.IsZero() && v.Before(now, w.Failed.Add(v.Settings.TTL)):
		return w.Problem
	}
	return w.Lacks
}

// watchdogRefuses says why this node may not lead for want of a watchdog; "": it may.
func watchdogRefuses(now time.Time, v *state.View) string {
	if v.Settings.Watchdog.Mode != settings.WatchdogRequired {
		return ""
	}
	return watchdogTrouble(now, v)
}

// armingWatchdogFailed reports whether the last attempt to arm the watchdog failed.
func armingWatchdogFailed(v *state.View) bool { return v.Watchdog.Problem != "" }

// NoWatchdog reports whether this node must have a watchdog and cannot arm it, so that it does not
// lead.
func NoWatchdog(now time.Time, v *state.View) bool { return watchdogRefuses(now, v) != "" }

// watchdogFirst arms the watchdog before a server becomes writable (safety 3.5).
func watchdogFirst(now time.Time, v *state.View) Verdict {
	why := watchdogTrouble(now, v)
	switch {
	case v.Settings.Watchdog.Mode == settings.WatchdogOff || watchdogGuards(v):
		return pass("the watchdog is armed, or none is wanted")
	case why != "":
		return pass("no watchdog: " + why)
	}
	o := watchdogOrder(now, v)
	if !watchdogLate(now, v, o) && o.Renewal.After(v.Watchdog.Used) { // each renewal begins its time once
		return act("arming the watchdog before the server can accept writes", state.ArmWatchdog{Order: o})
	}
	return act("too little authority is left for the watchdog: renewing first", renewal(now, v))
}

// DescribeWatchdog says what the watchdog does, for status; "": none is asked for, and none runs.
func DescribeWatchdog(now time.Time, v *state.View) string {
	w := &v.Watchdog
	ok, _ := watchdogAsked(now, v)
	why := watchdogTrouble(now, v)
	switch {
	case !ok:
		return ""
	case watchdogGuards(v):
		return fmt.Sprintf("%s, armed: the machine is reset %s after it was last kept alive", v.Self.Watchdog, w.State.Timeout)
	case v.Self.Watchdog == "":
		return "not armed: " + why
	case why != "":
		return v.Self.Watchdog + ", not armed: " + why
	}
	return v.Self.Watchdog + ", not armed: this node does not lead"
}

// watchdogWord is what the member key says of the watchdog.
func watchdogWord(v *state.View) string {
	switch {
	case watchdogRefuses(v.Watchdog.Failed, v) != "":
		return dcs.WatchdogFailed
	case watchdogGuards(v) && v.IsPrimary():
		return dcs.WatchdogArmed
	}
	return ""
}

// watchdogNotices is what an operator should know about the watchdog.
func watchdogNotices(now time.Time, v *state.View) []string {
	var n []string
	w := &v.Watchdog
	if why := watchdogRefuses(now, v); why != "" {
		n = append(n, "watchdog.mode is required, and "+why+": this node does not lead")
	}
	if w.State.Running && w.State.Timeout != w.Order.Timeout {
		n = append(n, fmt.Sprintf("the watchdog's timeout is %s instead of %s", w.State.Timeout, w.Order.Timeout))
	}
	if w.State.Running && w.State.Endless {
		n = append(n, "the watchdog cannot be stopped: the machine is reset if the agent ends")
	}
	if v.Settings.Watchdog.Mode == settings.WatchdogAutomatic && watchdogOrderAt(v).short() {
		n = append(n, "no watchdog is used: "+watchdogTrouble(now, v))
	}
	return n
}
