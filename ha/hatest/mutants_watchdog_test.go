package hatest

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha"
)

// watchdogMutants break the watchdog, the last line of defence (safety section 6, and 3.5).
var watchdogMutants = []mutant{
	{"watchdog activated after promotion", func(t *testing.T) Options {
		return Options{Profile: Watched, Rules: replaceRules(t, map[ha.RuleID]ruleCheck{
			"leader.watchdog": armWatchdogLate,
		})}
	}},
	{"watchdog kept alive without a confirmed renewal", func(t *testing.T) Options {
		return Options{Profile: Watched, Rules: replaceRules(t, map[ha.RuleID]ruleCheck{
			"watchdog.keep": keepAliveUnconfirmed,
		})}
	}},
	{"required watchdog ignored in the race", func(t *testing.T) Options {
		return Options{Profile: Watched, Rules: replaceRules(t, map[ha.RuleID]ruleCheck{
			"vacant.watchdog": alwaysPass, "watchdog.refused": alwaysPass, "leader.watchdog": leadWithoutWatchdog})}
	}},
	{"watchdog left out of the budget", func(*testing.T) Options { // section 4
		return Options{Profile: Watched, Mutant: Mutant{View: ignoreWatchdogDeadline}}
	}},
	{"watchdog of an earlier agent left alone", withoutRules(Watched, "watchdog.take-over")},
	{"watchdog taken over under a primary", withChangedView(Watched, func(_ time.Time, v *ha.View) {
		v.Local.Obs.Postmaster = nil
	}, "watchdog.take-over")},
}

// armWatchdogLate gives the key up where a required watchdog is known to fail, and leaves the rest
// for later.
func armWatchdogLate(now time.Time, v *ha.View) ha.Verdict {
	if v.NoWatchdog(now) {
		return standardVerdict("leader.watchdog", now, v)
	}
	return ha.Pass("mutant: it is armed after the promotion")
}

// keepAliveUnconfirmed keeps the watchdog alive each second for as long as the key is taken for
// ours, renewed or not.
func keepAliveUnconfirmed(now time.Time, v *ha.View) ha.Verdict {
	w := &v.Watchdog
	if now.Before(w.Failed.Add(time.Second)) {
		return ha.Pass("mutant: it does not obey")
	}
	if !w.State.Running || v.Lease.State != ha.LeaseHeld || v.Lanes[ha.LaneWatchdog].ID != 0 ||
		now.Before(w.Order.At.Add(time.Second)) {
		return standardVerdict("watchdog.keep", now, v)
	}
	o := w.Order
	o.At, o.Before, o.Renewal = now, now.Add(time.Minute), v.Lease.Auth.Sent
	return ha.Act("mutant: kept alive", ha.ArmWatchdog{Order: o})
}

// leadWithoutWatchdog arms the watchdog where it can, and leads where it cannot.
func leadWithoutWatchdog(now time.Time, v *ha.View) ha.Verdict {
	if v.NoWatchdog(now) {
		return ha.Pass("mutant: without a watchdog, then")
	}
	return standardVerdict("leader.watchdog", now, v)
}

// ignoreWatchdogDeadline makes the rules assume that the watchdog outlasts the authority.
func ignoreWatchdogDeadline(v *ha.View) {
	if v.Watchdog.State.Running {
		v.Watchdog.End = v.Watchdog.Order.At.Add(time.Hour)
	}
}
