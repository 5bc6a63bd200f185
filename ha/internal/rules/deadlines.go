package rules

import (
	"time"

	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// Bounds of single requests (safety section 4: a renewal gets a third of what is left, so that
// there is time for another).
const (
	observeTimeout = 2 * time.Second
	primaryTimeout = time.Second
	pollTimeout    = 2 * time.Second
	awaitTimeout   = 1500 * time.Millisecond
	fenceTimeout   = time.Second
	slotsTimeout   = 5 * time.Second
)

// Deadline bounds an action.
func Deadline(now time.Time, v *state.View, a state.Action) time.Time {
	switch a := a.(type) {
	case state.Observe:
		if len(v.Commands) > 0 {
			return now.Add(observeTimeout / 4) // somebody waits for it
		}
		if v.MayWrite() {
			return now.Add(primaryTimeout) // a hung server has to be told from a working one (safety section 12)
		}
		return now.Add(observeTimeout)
	case state.PollPeer, state.PromptPeer:
		return now.Add(pollTimeout)
	case state.AwaitPeer:
		return now.Add(awaitTimeout)
	case state.AskFailsafe:
		return now.Add(min(pollTimeout, max(v.Budget().Rule.Sub(now)/2, 2*state.RetryInterval)))
	case state.ArmFence:
		return now.Add(armTimeout(now, v))
	case state.DisarmFence, state.ArmWatchdog, state.DisarmWatchdog, state.CheckWatchdog:
		return now.Add(fenceTimeout)
	case state.EnsureSlots:
		return now.Add(slotsTimeout)
	case state.RunTask:
		if a.Task.Kind == postgres.TaskLineage || state.TouchesOnlyConnections(a.Task.Kind) {
			return now.Add(slotsTimeout)
		}
		return time.Time{}
	case state.Configure:
		return now.Add(6 * slotsTimeout)
	}
	if state.LaneOf(a) == state.LaneStore {
		return now.Add(storeTimeout(now, v, a))
	}
	return time.Time{}
}

// storeTimeout bounds one request to the store. One that takes its time by nature, as a renewal
// does on ZooKeeper (a tick, two seconds by default), is given that while there is so much left.
// Once the authority is over, haste saves nothing: the longer it has been over, the longer a
// request may take, up to 3 s.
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
