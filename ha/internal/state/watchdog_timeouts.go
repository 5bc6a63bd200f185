package state

import (
	"fmt"
	"time"

	"github.com/tanist-ha/tanist/ha/internal/settings"
)

// WatchdogTimeouts are the timeouts that the device may have, derived from the ttl of our session.
type WatchdogTimeouts struct {
	Configured       time.Duration // what the settings ask for
	Wanted           time.Duration // configured, limited to the range below
	Minimum, Maximum time.Duration
}

// WatchdogTimeouts computes them. The device must expire before our authority ends, even if
// the renewal that keeps it alive took a second. It must also leave a loop, or a third of the ttl,
// for the next renewal.
func (v *View) WatchdogTimeouts() WatchdogTimeouts {
	ttl := v.Settings.TTL
	for _, granted := range []time.Duration{v.Lease.Auth.TTL, v.Session.TTL} {
		if granted > 0 {
			ttl = min(ttl, granted)
		}
	}
	b := NewBudget(Authority{TTL: ttl}, v.Settings.LoopWait)
	t := WatchdogTimeouts{
		Minimum:    max(min(v.Settings.LoopWait, ttl/3).Truncate(time.Second), time.Second),
		Maximum:    (ttl - b.End.Sub(b.Kill) - time.Second).Truncate(time.Second),
		Configured: ttl - v.Settings.Watchdog.SafetyMargin,
	}
	if v.Settings.Watchdog.SafetyMargin < 0 {
		t.Configured = ttl / 2
	}
	t.Wanted = max(min(t.Configured.Truncate(time.Second), t.Maximum), t.Minimum)
	return t
}

// IsTooShort reports whether the settings leave too short a timeout for the device.
func (t WatchdogTimeouts) IsTooShort() bool { return t.Configured < t.Minimum }

// WatchdogStuckWithBadTimeout reports whether a running device has a timeout out of range, did not
// accept the requested one, and cannot be stopped.
func (v *View) WatchdogStuckWithBadTimeout() bool {
	t, w := v.WatchdogTimeouts(), &v.Watchdog
	return w.State.Running && w.State.Endless && w.Tried == t.Wanted &&
		(w.State.Timeout < t.Minimum || w.State.Timeout > t.Maximum)
}

// IsWatchdogArmed reports whether the watchdog is armed as our authority needs it.
func (v *View) IsWatchdogArmed() bool {
	w := &v.Watchdog
	return w.State.Running && w.Order.Most != 0 &&
		!v.WatchdogStuckWithBadTimeout() && !v.WatchdogTimeouts().IsTooShort()
}

// WatchdogProblem says why the watchdog cannot be armed, as far as known. It is empty if the
// watchdog is armed, or can be.
func (v *View) WatchdogProblem(now time.Time) string {
	t, w := v.WatchdogTimeouts(), &v.Watchdog
	switch {
	case v.Self.Watchdog == "":
		return "this node was built without a watchdog"
	case t.IsTooShort():
		return fmt.Sprintf("watchdog.safety_margin leaves a watchdog timeout of %s, which is less than %s",
			t.Configured, t.Minimum)
	case v.WatchdogStuckWithBadTimeout():
		return fmt.Sprintf("its timeout is %s, not between %s and %s, and it cannot be stopped",
			w.State.Timeout, t.Minimum, t.Maximum)
	case v.IsWatchdogArmed():
		return ""
	case !w.Failed.IsZero() && v.Before(now, w.Failed.Add(v.Settings.TTL)):
		return w.Problem
	}
	return w.Lacks
}

// RequiredWatchdogProblem says why a required watchdog cannot be armed, so that this node may not
// lead. It is empty otherwise.
func (v *View) RequiredWatchdogProblem(now time.Time) string {
	if v.Settings.Watchdog.Mode != settings.WatchdogRequired {
		return ""
	}
	return v.WatchdogProblem(now)
}
