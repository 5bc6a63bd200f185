package ha

import (
	"fmt"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/postgres"
)

// watchdogPause is the time between two attempts at a device that does not obey.
const watchdogPause = 2 * retry

// watchdogNeeded says why the watchdog must stay on; "": nothing can write, and nothing is about to.
func (v *View) watchdogNeeded(now time.Time) string {
	switch t := v.Task; {
	case v.mayWrite():
		return "the server may write"
	case t != nil && t.Task.Kind == postgres.TaskStop && !v.finishing() && (v.Local.WasPrimary || v.promotionPending() || !v.Local.Obs.Standby):
		return "the server is being stopped"
	case !v.running() && !v.Local.Crashed.IsZero() && !v.sweptByFence() && !v.sweptByTask():
		return "the server crashed: some of its processes may be left"
	case v.leads() && v.Shutdown.IsZero() && v.before(now, v.budget().Rule):
		return "we lead"
	case v.Local.Stale || v.observedBeforeTask():
		return "it is not yet confirmed that nothing can write"
	}
	return ""
}

// sweptByFence reports whether the fence has swept what a crashed server may have left: it does so before it lets go, and before it is armed for
// the next server.
func (v *View) sweptByFence() bool {
	f := &v.Fence
	return v.Self.Fenced && f.Lost == "" && (!f.Armed || (f.Order.Postmaster == nil && !f.Order.At.Before(v.Local.Crashed)))
}

// sweptByTask reports whether work on the data directory has succeeded since the crash: it begins with a sweep.
func (v *View) sweptByTask() bool {
	for _, kind := range []postgres.TaskKind{postgres.TaskStop, postgres.TaskRecover, postgres.TaskRewind, postgres.TaskWipe, postgres.TaskClone} {
		if l := v.last(kind); l != nil && l.Fault == nil && l.At.After(v.Local.Crashed) {
			return true
		}
	}
	return false
}

// watchdogTimes are what the device may count, from the ttl of our session.
type watchdogTimes struct {
	asked, want, least, most time.Duration // want is what is asked for, within the bounds
}

// watchdogTimes computes them. The device has to end before our authority, also if the renewal that keeps it alive took a second; and it
// must leave the time of a loop, or a third of the ttl, to renew in.
func (v *View) watchdogTimes() watchdogTimes {
	ttl := v.Settings.TTL
	for _, granted := range []time.Duration{v.Lease.Auth.TTL, v.Session.TTL} {
		if granted > 0 {
			ttl = min(ttl, granted)
		}
	}
	b := NewBudget(Authority{TTL: ttl}, v.Settings.LoopWait)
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
func (v *View) watchdogOrder(now time.Time) WatchdogOrder {
	t := v.watchdogTimes()
	o := WatchdogOrder{Timeout: t.want, Least: t.least, Most: t.most, At: now, Renewal: v.Lease.Auth.Sent}
	w := &v.Watchdog
	if t.short() && w.State.Running {
		o.Timeout = w.Tried // it cannot be stopped: it goes on as it is
	}
	if v.watchdogMisfit() || t.short() {
		o.Most = 0
		return o
	}
	o.Before = NewBudget(v.Lease.Auth, v.Settings.LoopWait).Kill.Add(-t.want)
	return o
}

// holdWatchdog is the order to a device that cannot be stopped while no authority bounds it.
func (v *View) holdWatchdog(now time.Time) WatchdogOrder {
	o := v.watchdogOrder(now)
	o.Most, o.Before, o.Renewal = 0, time.Time{}, time.Time{}
	return o
}

// watchdogLate reports whether the device, if it began to count now, would outlive our authority.
func (v *View) watchdogLate(now time.Time, o WatchdogOrder) bool {
	w, longer := &v.Watchdog, time.Duration(0)
	if w.State.Running && w.Tried == o.Timeout {
		longer = max(w.State.Timeout-o.Timeout, 0)
	}
	return !o.Before.IsZero() && !v.before(now, o.Before.Add(-longer))
}

// watchdogMisfit reports whether a device runs that counts too little or too much, was asked for something else, and cannot be stopped.
func (v *View) watchdogMisfit() bool {
	t, w := v.watchdogTimes(), &v.Watchdog
	return w.State.Running && w.State.Endless && w.Tried == t.want && (w.State.Timeout < t.least || w.State.Timeout > t.most)
}

// watchdogGuards reports whether the watchdog is armed as our authority needs it.
func (v *View) watchdogGuards() bool {
	w := &v.Watchdog
	return w.State.Running && w.Order.Most != 0 && !v.watchdogMisfit() && !v.watchdogTimes().short()
}

// watchdogTrouble says why the watchdog cannot be armed, as far as is known; "": it is armed, or may be.
func (v *View) watchdogTrouble(now time.Time) string {
	t, w := v.watchdogTimes(), &v.Watchdog
	switch {
	case v.Self.Watchdog == "":
		return "this node was built without a watchdog"
	case t.short():
		return fmt.Sprintf("watchdog.safety_margin leaves a watchdog timeout of %s, which is less than %s", t.asked, t.least)
	case v.watchdogMisfit():
		return fmt.Sprintf("its timeout is %s, not between %s and %s, and it cannot be stopped", w.State.Timeout, t.least, t.most)
	case v.watchdogGuards():
		return ""
	case !w.Failed.IsZero() && v.before(now, w.Failed.Add(v.Settings.TTL)):
		return w.Problem
	}
	return w.Lacks
}

// watchdogRefuses says why this node may not lead for want of a watchdog; "": it may.
func (v *View) watchdogRefuses(now time.Time) string {
	if v.Settings.Watchdog.Mode != WatchdogRequired {
		return ""
	}
	return v.watchdogTrouble(now)
}

// NoWatchdog reports whether this node must have a watchdog and cannot arm it, so that it does not lead.
func (v *View) NoWatchdog(now time.Time) bool { return v.watchdogRefuses(now) != "" }

// watchdogFirst arms the watchdog before a server becomes writable (safety 3.5).
func (v *View) watchdogFirst(now time.Time) Verdict {
	why := v.watchdogTrouble(now)
	switch {
	case v.Settings.Watchdog.Mode == WatchdogOff || v.watchdogGuards():
		return pass("the watchdog is armed, or none is wanted")
	case why != "":
		return pass("no watchdog: " + why)
	}
	o := v.watchdogOrder(now)
	if !v.watchdogLate(now, o) && o.Renewal.After(v.Watchdog.Used) { // each renewal begins its time once
		return act("arming the watchdog before the server can accept writes", ArmWatchdog{o})
	}
	return act("too little authority is left for the watchdog: renewing first", v.renewal(now))
}

// bounded is our authority, or as much of it as the watchdog leaves: the orderly demotion has to come before the machine's reset.
func (v *View) bounded() Authority {
	a := v.Lease.Auth
	if w := &v.Watchdog; w.State.Running && w.End.Before(a.End()) {
		a.TTL = max(w.End.Sub(a.Sent), 0)
	}
	return a
}

// describeWatchdog says what the watchdog does, for status; "": none is asked for, and none runs.
func (v *View) describeWatchdog(now time.Time) string {
	w := &v.Watchdog
	ok, _ := watchdogAsked(now, v)
	why := v.watchdogTrouble(now)
	switch {
	case !ok:
		return ""
	case v.watchdogGuards():
		return fmt.Sprintf("%s, armed: the machine is reset %s after it was last kept alive", v.Self.Watchdog, w.State.Timeout)
	case v.Self.Watchdog == "":
		return "not armed: " + why
	case why != "":
		return v.Self.Watchdog + ", not armed: " + why
	}
	return v.Self.Watchdog + ", not armed: this node does not lead"
}

// watchdogWord is what the member key says of the watchdog.
func (v *View) watchdogWord() string {
	switch {
	case v.watchdogRefuses(v.Watchdog.Failed) != "":
		return dcs.WatchdogFailed
	case v.watchdogGuards() && v.primary():
		return dcs.WatchdogArmed
	}
	return ""
}

// watchdogNotices is what an operator should know about the watchdog.
func (v *View) watchdogNotices(now time.Time) []string {
	var n []string
	w := &v.Watchdog
	if why := v.watchdogRefuses(now); why != "" {
		n = append(n, "watchdog.mode is required, and "+why+": this node does not lead")
	}
	if w.State.Running && w.State.Timeout != w.Order.Timeout {
		n = append(n, fmt.Sprintf("the watchdog's timeout is %s instead of %s", w.State.Timeout, w.Order.Timeout))
	}
	if w.State.Running && w.State.Endless {
		n = append(n, "the watchdog cannot be stopped: the machine is reset if the agent ends")
	}
	if v.Settings.Watchdog.Mode == WatchdogAutomatic && v.watchdogTimes().short() {
		n = append(n, "no watchdog is used: "+v.watchdogTrouble(now))
	}
	return n
}
