package ha

import (
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// watchdogRules manage the watchdog, which resets the machine if this agent and its fence are frozen together (safety section 6). It is
// armed before a server can write, kept alive by confirmed renewals alone, and stopped when nothing can write any more.
var watchdogRules = []Rule{
	{"watchdog.check", beside(LaneWatchdog, watchdogCheck)},
	{"watchdog.refused", watchdogRefused},
	{"watchdog.keep", beside(LaneWatchdog, watchdogKeep)},
	{"watchdog.dismiss", beside(LaneWatchdog, watchdogDismiss)},
	{"watchdog.hold", beside(LaneWatchdog, watchdogHold)},
}

func watchdogAsked(_ time.Time, v *View) (bool, string) {
	return v.Settings.Watchdog.Mode != WatchdogOff || v.Watchdog.State.Running, "no watchdog is configured"
}

// watchdogCheck checks once per loop whether the watchdog could be armed, so that a node that must have one knows before it races that it
// has none.
func watchdogCheck(now time.Time, v *View) Verdict {
	w := &v.Watchdog
	switch {
	case v.Self.Watchdog == "" || w.State.Running:
		return pass("there is no watchdog, or it is running")
	case v.before(now, w.Checked.Add(v.Settings.LoopWait)):
		return pass("checked this loop")
	}
	return act("checking whether the watchdog can be armed", CheckWatchdog{})
}

// watchdogRefused demotes a leader that must have a watchdog and cannot arm it.
func watchdogRefused(now time.Time, v *View) Verdict {
	why := v.watchdogRefuses(now)
	switch {
	case why == "":
		return pass("the watchdog is armed, can be, or is not required")
	case !v.holds() || !v.mayWrite():
		return pass("nothing can write here")
	case v.Task != nil && v.Task.Task.Kind == postgres.TaskStop:
		return pass("the server is being stopped")
	}
	return v.demote(now, v.stopBy(now), "demoting self because a watchdog is required: "+why)
}

// watchdogKeep keeps the watchdog alive, once for each renewal that the store has confirmed, and only if the device then expires before our
// authority does. It also arms it for a server that writes already: one that was adopted, or whose watchdog came late. A changed ttl
// changes its timeout.
func watchdogKeep(now time.Time, v *View) Verdict {
	w := &v.Watchdog
	o := v.watchdogOrder(now)
	switch {
	case !v.leads() || v.Settings.Watchdog.Mode == WatchdogOff:
		return pass("we do not hold the leader key, or want no watchdog")
	case !w.State.Running && !v.mayWrite():
		return pass("nothing can write yet")
	case (!w.State.Running || (v.watchdogTimes().short() && !w.State.Endless)) && v.watchdogTrouble(now) != "":
		return pass("no watchdog: " + v.watchdogTrouble(now))
	case !o.Renewal.After(w.Used) && w.State.Running && w.Tried == o.Timeout:
		return pass("the watchdog was kept alive after the last renewal")
	case !w.Failed.IsZero() && v.before(now, w.Failed.Add(watchdogPause)):
		return pass("the watchdog was not kept alive: " + w.Problem)
	case !v.watchdogLate(now, o) && (w.State.Running || o.Renewal.After(w.Used)):
		return act("the leader key was renewed: keeping the watchdog alive", ArmWatchdog{o})
	case w.State.Running || !v.holds():
		return pass("the renewal took so long that the watchdog would outlive it")
	}
	return act("too little authority is left for the watchdog: renewing first", v.renewal(now))
}

// watchdogDismiss stops the watchdog when nothing can write here: the server is down, or a standby with no promotion pending. After a stop that
// failed it stays on.
func watchdogDismiss(now time.Time, v *View) Verdict {
	w := &v.Watchdog
	switch {
	case !w.State.Running || w.State.Endless:
		return pass("the watchdog does not run, or cannot be stopped")
	case v.Settings.Watchdog.Mode == WatchdogOff:
		return act("watchdog.mode is off: stopping the watchdog", DisarmWatchdog{})
	case v.Settings.Watchdog.Mode == WatchdogAutomatic && v.watchdogTimes().short():
		return act("stopping the watchdog: "+v.watchdogTrouble(now), DisarmWatchdog{})
	}
	if why := v.watchdogNeeded(now); why != "" {
		return pass(why)
	}
	return act("nothing can write here: stopping the watchdog", DisarmWatchdog{})
}

// watchdogHold keeps alive a device that cannot be stopped, while nothing can write here: otherwise each demotion would reset the machine.
func watchdogHold(now time.Time, v *View) Verdict {
	w := &v.Watchdog
	switch {
	case !w.State.Running || !w.State.Endless:
		return pass("the watchdog does not run, or can be stopped")
	case v.before(now, w.Order.At.Add(w.State.Timeout/3)):
		return pass("the watchdog was kept alive a moment ago")
	case v.watchdogNeeded(now) != "":
		return pass(v.watchdogNeeded(now))
	}
	return act("nothing can write here, and the watchdog cannot be stopped: keeping it alive", ArmWatchdog{v.holdWatchdog(now)})
}
