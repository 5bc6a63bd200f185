package rules

import (
	"cmp"
	"fmt"
	"time"

	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

func describeStoreOutage(v *state.View) string {
	return "DCS is not accessible: " + cmp.Or(v.Store.FailedWhy, v.Store.Problem) + formatSince(v.Store.FailedAt)
}

// backoff is the wait before a failed action is retried.
type backoff struct {
	until    time.Time // zero if there is no backoff
	failures int       // consecutive failures, where they are counted
	why      string    // the last failure
	warn     bool      // a decision that quotes why is logged as a warning
}

// minRetryInterval is the shortest interval between two attempts. No failed action is retried
// sooner, whatever a rule requests.
const minRetryInterval = 20 * time.Millisecond

// whyBackingOff says why a failed action is not retried yet. It is empty if the action may begin.
func whyBackingOff(now time.Time, v *state.View, a state.Action) (why string, warn bool) {
	store := state.LaneOf(a) == state.LaneStore
	p := localBackoff(v, a)
	if store {
		p = storeBackoff(now, v, a)
	}
	failed := v.Failed[a.Name()]
	if least := failed.Add(minRetryInterval); p.until.Before(least) && !(store && v.Store.Answered.After(failed)) {
		p.until = least
	}
	switch {
	case !v.Before(now, p.until):
		return "", false
	case store && v.Store.Problem != "":
		return describeStoreOutage(v), false
	case p.failures > 1:
		return fmt.Sprintf("the action failed %d times: %s", p.failures, p.why), p.warn
	case p.why != "":
		return "the action failed a moment ago: " + p.why, p.warn
	}
	return "the action failed a moment ago", false
}

// storeBackoff is the backoff of a request to the store: short at first, longer during an outage.
// If the store has since replied to another request, a read is sent at once despite earlier
// failures, because the next rules depend on it.
func storeBackoff(now time.Time, v *state.View, a state.Action) backoff {
	s := &v.Store
	failed := v.Failed[a.Name()]
	switch a.(type) {
	case state.RenewKey:
		return backoff{until: v.Lease.RenewFailed.Add(state.RetryInterval), why: v.Lease.RenewProblem}
	case state.AcquireKey, state.ReleaseKey:
		return backoff{until: failed.Add(state.RetryInterval)}
	case state.ClaimInitialize:
		return backoff{until: v.Initialize.Failed.Add(time.Second)}
	case state.WriteInitialize, state.DropInitialize, state.WriteConfig, state.ClearFailover,
		state.WriteHistory, state.WriteSync, state.WriteEvent, state.ExpireKey:
		// A store that is full or read-only refuses each of these at once.
		return backoff{until: s.WriteFailed.Add(time.Second)}
	}
	switch {
	case s.Problem == "" && s.Answered.After(failed):
		return backoff{}
	case s.Problem == "":
		return backoff{until: failed.Add(state.RetryInterval)}
	}
	switch a.(type) {
	case state.LoadCluster:
		failed = s.Tried
	case state.KeepSession:
		failed = v.Session.Failed
	case state.Publish:
		failed = s.MemberFailed
	}
	return backoff{until: failed.Add(storeRetryInterval(now, v))}
}

// localBackoff is the backoff of an action on this machine.
func localBackoff(v *state.View, action state.Action) backoff {
	switch a := action.(type) {
	case state.ArmFence, state.DisarmFence:
		return backoff{until: v.Fence.Failed.Add(fenceRetryInterval(v)), why: v.Fence.Problem, warn: true}
	case state.ArmWatchdog:
		return backoff{until: v.Watchdog.Failed.Add(watchdogRetryInterval), why: v.Watchdog.Problem, warn: true}
	case state.DisarmWatchdog:
		return backoff{until: v.Watchdog.StopFailed.Add(watchdogRetryInterval)}
	case state.Configure:
		if c := &v.Configured; v.IsRunning() || c.Sent == c.Version { // else a task may wait for it
			return backoff{until: c.Failed.Add(v.Settings.LoopWait), why: c.Problem}
		}
	case state.EnsureSlots:
		if v.Configured.Slots == "" { // the last order has failed
			return backoff{until: v.Configured.SlotsAt.Add(time.Second)}
		}
	case state.RunTask:
		p := taskBackoff(v, a)
		p.warn = true
		return p
	}
	return backoff{}
}

// taskBackoff is the backoff of a task on the server. The stop of a server without the right to
// write is retried at once.
func taskBackoff(v *state.View, a state.RunTask) backoff {
	l, r := v.LastResult(a.Task.Kind), &v.Rejoin
	switch {
	case a.Why == state.WhyDemote || a.Task.Kind == postgres.TaskLineage:
		// follow.lineage has its own backoff, which also applies after an inconclusive reply.
		return backoff{}
	case a.Task.Kind == postgres.TaskStart,
		a.Task.Kind == postgres.TaskRecover && v.Ailment(postgres.VolumeMissing) != nil:
		n := v.Local.StartFailures // the backoff grows up to loop_wait
		delay := min(time.Duration(n*n)*500*time.Millisecond, v.Settings.LoopWait)
		return backoff{until: v.Local.StartFailed.Add(delay), failures: n, why: v.Local.StartProblem}
	case a.Task.Kind == postgres.TaskClone && a.Task.Upstream != nil:
		return cloneBackoff(v, v.Peers[a.Task.Upstream.Name].CloneFailed)
	case a.Task.Kind == postgres.TaskClone && l != nil && l.Fault != nil:
		return cloneBackoff(v, l.At)
	case a.Task.Kind == postgres.TaskRewind && r.Rewinds > 0:
		return backoff{until: r.Failed.Add(time.Second), why: r.Problem}
	case l != nil && l.Internal.KeptData && a.Why == state.WhyRejoin: // the check is work for the leader
		return backoff{until: l.At.Add(v.Settings.LoopWait), why: l.Fault.Text}
	case l != nil && l.Fault != nil:
		return backoff{until: l.At.Add(time.Second), why: l.Fault.Text}
	}
	return backoff{}
}

// cloneBackoff is the backoff of a clone whose source or backup has last failed at that time.
func cloneBackoff(v *state.View, failed time.Time) backoff {
	pause, why := v.Local.Internal.ClonePause, lastCloneFailure(v)
	if pause <= v.Settings.LoopWait {
		return backoff{until: failed.Add(v.Settings.LoopWait), why: why}
	}
	why = fmt.Sprintf("%s; the retry interval is %s (hint: tanistctl reload retries at once)",
		why, pause.Round(time.Second))
	return backoff{until: failed.Add(pause), failures: v.Local.CloneFailures, why: why}
}
