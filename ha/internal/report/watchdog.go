package report

import (
	"fmt"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/internal/cluster/keyfindings"
	"github.com/tanist-ha/tanist/internal/cluster/takeover"
)

// DescribeWatchdog says what the watchdog does, for the status. It is empty if none is configured
// and none runs.
func DescribeWatchdog(now time.Time, v *state.View) string {
	w := &v.Watchdog
	why := v.WatchdogProblem(now)
	switch {
	case v.Settings.Watchdog.Mode == settings.WatchdogOff && !w.State.Running:
		return ""
	case v.IsWatchdogArmed():
		return fmt.Sprintf("%s, armed: the machine is reset %s after it was last kept alive",
			v.Self.Watchdog, w.State.Timeout)
	case v.Self.Watchdog == "":
		return "not armed: " + why
	case why != "":
		return v.Self.Watchdog + ", not armed: " + why
	}
	return v.Self.Watchdog + ", not armed: this node is not the leader"
}

// publishedWatchdogState is the state of the watchdog in the member key. Elections try again a ttl
// after a failure, but only an attempt that succeeds can show that the device is usable.
func publishedWatchdogState(v *state.View, unfit takeover.Unfitness) string {
	switch {
	case unfit.Has(takeover.WatchdogMissing) || unfit.Has(takeover.WatchdogFailed):
		return dcs.WatchdogFailed
	case v.IsWatchdogArmed() && v.IsPrimary():
		return dcs.WatchdogArmed
	}
	return ""
}

// watchdogFindings describe a watchdog that does less than it is asked to.
func watchdogFindings(now time.Time, v *state.View) (all []finding.Finding) {
	add := func(text string) { all = append(all, finding.New(finding.WatchdogLimited, v.Self.Name, text)) }
	w := &v.Watchdog
	if why := v.RequiredWatchdogProblem(w.Failed); why != "" {
		f := keyfindings.Cause{Kind: finding.WatchdogFailed}.Finding(v.Self.Name)
		f.Message += ", as " + why
		all = append(all, f)
	}
	if w.State.Running && w.State.Timeout != w.Order.Timeout {
		add(fmt.Sprintf("the watchdog's timeout is %s instead of %s", w.State.Timeout, w.Order.Timeout))
	}
	if w.State.Running && w.State.Endless {
		add("the watchdog cannot be stopped: the machine is reset if the agent exits")
	}
	// The mode is automatic by default, also on the many hosts without a device.
	hasDevice := w.State.Running || !w.Checked.IsZero() && w.Lacks == ""
	if hasDevice && v.Settings.Watchdog.Mode == settings.WatchdogAutomatic && v.WatchdogTimeouts().IsTooShort() {
		add("no watchdog is used: " + v.WatchdogProblem(now))
	}
	return all
}
