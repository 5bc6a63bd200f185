package rules

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// Timeouts of single requests. A renewal gets a third of the remaining authority, or half of it on
// a node that is short of CPU time, so that there is time for another one (safety section 4).
const (
	observeTimeout = 2 * time.Second
	primaryTimeout = time.Second
	pollTimeout    = 2 * time.Second
	awaitTimeout   = 1500 * time.Millisecond
	fenceTimeout   = time.Second
	slotsTimeout   = 5 * time.Second
	reloadTimeout  = 30 * time.Second
)

// rearmInterval is the interval between attempts to arm the fence for an unguarded server.
const rearmInterval = 20 * time.Millisecond

// Deadline is when an action times out. It is zero for an action without a timeout.
func Deadline(now time.Time, v *state.View, a state.Action) time.Time {
	usual := usualDeadline(now, v, a)
	if extra := cpuAllowance(now, v); extra > 0 && !usual.IsZero() {
		return latest(usual, now.Add(min(usual.Sub(now)+extra, longestTimeout(now, v, a))))
	}
	return usual
}

// cpuAllowance is the extra time for requests while this node is short of CPU time. A request that
// it gives up then is only repeated, which adds to the load.
func cpuAllowance(now time.Time, v *state.View) time.Duration {
	return v.Internal.Delays.Allowance(now)
}

// longestTimeout is how far cpuAllowance may extend the timeout of a. It is 0 for the fence, the
// watchdog, the check for a hung primary, and requests that would hold up a renewal.
func longestTimeout(now time.Time, v *state.View, a state.Action) time.Duration {
	limit := min(v.Settings.RetryTimeout, v.Settings.TTL/3)
	switch a.(type) {
	case state.RenewKey, state.AskFailsafe:
		if left := v.Budget().Rule.Sub(now); left > 0 {
			return min(limit, left/2) // this request may be lost
		}
		return limit
	case state.EnsureSlots, state.RunTask:
		return limit
	case state.Observe:
		if !v.MayWrite() {
			return limit
		}
	}
	if state.LaneOf(a) == state.LaneStore && !v.Leads() {
		return limit
	}
	return 0
}

func usualDeadline(now time.Time, v *state.View, a state.Action) time.Time {
	switch a := a.(type) {
	case state.Observe:
		if len(v.Commands) > 0 {
			return now.Add(observeTimeout / 4) // a client is waiting for it
		}
		if v.MayWrite() {
			return now.Add(primaryTimeout) // to detect a hung server (safety section 12)
		}
		return now.Add(observeTimeout)
	case state.PollPeer, state.PromptPeer:
		return now.Add(pollTimeout)
	case state.AwaitPeer:
		return now.Add(awaitTimeout)
	case state.OfferWAL:
		return now.Add(fetchTimeout(v))
	case state.AskFailsafe:
		return now.Add(min(pollTimeout, max(v.Budget().Rule.Sub(now)/2, 2*state.RetryInterval)))
	case state.ArmFence:
		return now.Add(armTimeout(now, v))
	case state.DisarmFence, state.ArmWatchdog, state.DisarmWatchdog, state.CheckWatchdog:
		return now.Add(fenceTimeout)
	case state.EnsureSlots:
		return now.Add(slotsTimeout)
	case state.RunTask:
		if a.Task.Kind == postgres.TaskFetchWAL {
			return now.Add(fetchTimeout(v))
		}
		if a.Task.Kind == postgres.TaskLineage || state.LeavesServerAlone(a.Task.Kind) {
			return now.Add(slotsTimeout)
		}
		if (a.Task.Kind == postgres.TaskFollow || a.Task.Kind == postgres.TaskOpen) && knowsRevision1(v) {
			return now.Add(reloadTimeout) // no election and no hand-over takes place meanwhile
		}
		return time.Time{}
	case state.Configure:
		return now.Add(reloadTimeout)
	}
	if state.LaneOf(a) == state.LaneStore {
		return now.Add(storeTimeout(now, v, a))
	}
	return time.Time{}
}

// fetchTimeout is how long a standby gets to fetch and replay the WAL. Clients wait meanwhile, so a
// handover_timeout that was raised for a slow stream counts only up to half a minute.
func fetchTimeout(v *state.View) time.Duration {
	return min(v.Settings.HandoverTimeout, 30*time.Second)
}

// storeTimeout limits one request to the store. Some requests are inherently slow: a renewal on
// ZooKeeper takes a tick, two seconds by default. They get that time as long as enough authority
// remains. After the authority has ended a short timeout gains nothing, so it grows with the time
// since then, up to 3 s.
func storeTimeout(now time.Time, v *state.View, a state.Action) time.Duration {
	var need time.Duration
	switch a.(type) {
	case state.RenewKey, state.AcquireKey:
		need = state.RenewalTimeout(v.Session.Pace)
	}
	limit := max(min(v.Settings.RetryTimeout, 5*time.Second), need)
	if !v.Leads() {
		return limit
	}
	left := v.Budget().Rule.Sub(now)
	if left > 0 {
		need = min(left, need)
	}
	return min(limit, max(left/3, min(-left, 3*time.Second), 2*state.RetryInterval, need))
}

// earliest returns the earlier of two times, where zero means never.
func earliest(a, b time.Time) time.Time {
	if a.IsZero() || (!b.IsZero() && b.Before(a)) {
		return b
	}
	return a
}

// latest returns the latest of the times.
func latest(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }

// armTimeout is how long the fence may take to acknowledge. One that guards a writable server is
// slow, not dead, until it is reported as lost. It has until the rules would demote under the last
// order that it confirmed (safety 5.7). Close to that, it gets half of the time until it stops the
// server, so that there is time for another attempt.
func armTimeout(now time.Time, v *state.View) time.Duration {
	if !v.IsGuarded() || !v.Fence.Armed {
		return fenceTimeout
	}
	o := &v.Fence.Order
	left := o.Fast.Sub(now)
	timeout := min(fenceTimeout, max(left/2, rearmInterval))
	if !v.MayWrite() {
		return timeout
	}
	return max(timeout, left-o.Kill.Sub(o.Quit)) // Budget.Rule is as long before Fast as Quit before Kill
}
