package rules

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// Whether an action can begin now is answered in this file alone. A rule names the action; what
// keeps it from beginning is found here: its lane is taken, or it has failed a moment ago.

// watch looks at the server once per pause, and waits meanwhile. That a look is under way is not
// worth a word.
func watch(now time.Time, v *state.View, pause time.Duration, why string) Verdict {
	if v.Before(now, v.Local.Sent.Add(pause)) || !v.IsLaneFree(state.LaneObserve) {
		return wait("%s", why)
	}
	return act(why, state.Observe{})
}

// hindrance says why one of these actions cannot begin now; "": all of them can. failed is true
// if the reason is a failure that deserves a warning.
func hindrance(now time.Time, v *state.View, do []state.Action) (why string, failed bool) {
	for _, a := range do {
		switch lane := state.LaneOf(a); {
		case lane == state.LaneNow:
			why = done(now, v, a)
		case lane == state.LanePeer:
			why = asked(v, a)
		case !v.IsLaneFree(lane):
			why = underWay(v, lane)
		default:
			why, failed = resting(now, v, a)
		}
		if why != "" {
			return why, failed
		}
	}
	return "", false
}

// underWay says what a lane is taken by, and since when. Of a store that is away it says that: one
// request in vain follows the other, and the sentence shall stay the same.
func underWay(v *state.View, l state.Lane) string {
	if l == state.LaneStore && v.Store.Problem != "" {
		return storeAway(v)
	}
	return v.Lanes[l].Name + " is in progress" + since(v.Lanes[l].Since)
}

func storeAway(v *state.View) string {
	return "DCS is not accessible: " + cmp.Or(v.Store.FailedWhy, v.Store.Problem) + since(v.Store.FailedAt)
}

func since(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return " (since " + t.Format(time.RFC3339) + ")"
}

// asked says that a member is being asked already.
func asked(v *state.View, a state.Action) string {
	name := ""
	switch a := a.(type) {
	case state.PollPeer:
		name = a.Member.Name
	case state.PromptPeer:
		name = a.Member.Name
	case state.AwaitPeer:
		name = a.Member.Name
	}
	if p, ok := v.Peers[name]; ok && p.Asking != 0 {
		return name + " is being asked" + since(p.Sent)
	}
	return ""
}

// done says that an action which takes no time would change nothing: a rule that asks for it all
// the same would ask for ever.
func done(now time.Time, v *state.View, a state.Action) string {
	done := false
	switch a := a.(type) {
	case state.CancelTask:
		done = v.Task == nil || v.Task.ID != a.Task || v.Task.Cancelled != ""
	case state.GiveUpRequest:
		done = v.Lanes[state.LaneStore].ID != a.Request || v.Lanes[state.LaneStore].Given
	case state.KillServer:
		done = v.Killed.Equal(now)
	case state.EndHandover:
		done = v.Handover == nil
	case state.ForgetClaim:
		done = v.Initialize.Mine == nil && !v.Initialize.Founded
	case state.SetSyncNames:
		done = a.Managed == v.Sync.Managed && a.Value == v.Sync.Value
	case state.SetOrder:
		done = a.Order == nil && v.Order == nil
	case state.ScheduleRestart:
		done = a.Restart == nil && v.Scheduled == nil
	case state.Reply:
		done = unawaited(v, a)
	}
	if done {
		return "the action is already done"
	}
	return ""
}

// unawaited reports whether nobody waits for that reply any more.
func unawaited(v *state.View, r state.Reply) bool {
	return !slices.ContainsFunc(v.Commands, func(c state.PendingCommand) bool { return c.ID == r.Command })
}

// pause is what an action that has failed waits for.
type pause struct {
	until time.Time // zero: nothing
	times int       // how often it has failed in a row, where that is counted
	why   string    // and how
	warn  bool      // a decision that quotes why is logged as a warning
}

// atOnce is between two attempts at what cannot wait. Nothing is tried again sooner that has
// failed, whatever a rule wants.
const atOnce = 20 * time.Millisecond

// resting says why an action is not tried again yet; "": it may be.
func resting(now time.Time, v *state.View, a state.Action) (why string, warn bool) {
	store := state.LaneOf(a) == state.LaneStore
	p := localPause(v, a)
	if store {
		p = storePause(now, v, a)
	}
	failed := v.Failed[a.Name()]
	if least := failed.Add(atOnce); p.until.Before(least) && !(store && v.Store.Answered.After(failed)) {
		p.until = least
	}
	switch {
	case !v.Before(now, p.until):
		return "", false
	case store && v.Store.Problem != "":
		return storeAway(v), false
	case p.times > 1:
		return fmt.Sprintf("the action failed %d times: %s", p.times, p.why), p.warn
	case p.why != "":
		return "the action failed a moment ago: " + p.why, p.warn
	}
	return "the action failed a moment ago", false
}

// storePause is that of a request to the store: short at first, longer while it is away. One that
// has answered another request since is asked at once what it knows, whatever has failed before:
// rules that decide by that come next.
func storePause(now time.Time, v *state.View, a state.Action) pause {
	s := &v.Store
	failed := v.Failed[a.Name()]
	switch a.(type) {
	case state.RenewKey:
		return pause{until: v.Lease.RenewFailed.Add(state.RetryInterval), why: v.Lease.RenewProblem}
	case state.AcquireKey, state.ReleaseKey:
		return pause{until: failed.Add(state.RetryInterval)}
	case state.ClaimInitialize:
		return pause{until: v.Initialize.Failed.Add(time.Second)}
	case state.WriteInitialize, state.DropInitialize, state.WriteConfig, state.ClearFailover, state.WriteHistory, state.WriteSync, state.WriteEvent:
		// a store that is full, or that lets us read only, refuses each of them at once
		return pause{until: s.WriteFailed.Add(time.Second)}
	}
	switch {
	case s.Problem == "" && s.Answered.After(failed):
		return pause{}
	case s.Problem == "":
		return pause{until: failed.Add(state.RetryInterval)}
	}
	switch a.(type) {
	case state.LoadCluster:
		failed = s.Tried
	case state.KeepSession:
		failed = v.Session.Failed
	case state.Publish:
		failed = s.MemberFailed
	}
	return pause{until: failed.Add(sessionRetry(now, v))}
}

// localPause is that of work on this machine.
func localPause(v *state.View, action state.Action) pause {
	switch a := action.(type) {
	case state.ArmFence, state.DisarmFence:
		return pause{until: v.Fence.Failed.Add(fencePause(v)), why: v.Fence.Problem, warn: true}
	case state.ArmWatchdog:
		return pause{until: v.Watchdog.Failed.Add(watchdogPause), why: v.Watchdog.Problem, warn: true}
	case state.DisarmWatchdog:
		return pause{until: v.Watchdog.StopFailed.Add(watchdogPause)}
	case state.Configure:
		return pause{until: v.Configured.Failed.Add(v.Settings.LoopWait), why: v.Configured.Problem}
	case state.EnsureSlots:
		if v.Configured.Slots == "" { // the last order has failed
			return pause{until: v.Configured.SlotsAt.Add(time.Second)}
		}
	case state.RunTask:
		p := taskPause(v, a)
		p.warn = true
		return p
	}
	return pause{}
}

// taskPause is that of work on the server. The stop of a server that has no right to write is tried
// again at once.
func taskPause(v *state.View, a state.RunTask) pause {
	l, r := v.LastResult(a.Task.Kind), &v.Rejoin
	switch {
	case a.Why == state.WhyDemote || a.Task.Kind == postgres.TaskLineage:
		// follow.lineage has pauses of its own, also after an answer that told nothing
		return pause{}
	case a.Task.Kind == postgres.TaskStart: // pauses grow, up to loop_wait
		n := v.Local.StartFailures
		return pause{until: v.Local.StartFailed.Add(min(time.Duration(n*n)*500*time.Millisecond, v.Settings.LoopWait)), times: n, why: v.Local.StartProblem}
	case a.Task.Kind == postgres.TaskClone && a.Task.Upstream != nil:
		return pause{until: v.Peers[a.Task.Upstream.Name].CloneFailed.Add(v.Settings.LoopWait), why: cloneFault(v)}
	case a.Task.Kind == postgres.TaskClone && l != nil && l.Fault != nil:
		return pause{until: l.At.Add(v.Settings.LoopWait), why: l.Fault.Text}
	case a.Task.Kind == postgres.TaskRewind && r.Rewinds > 0:
		return pause{until: r.Failed.Add(time.Second), why: r.Problem}
	case l != nil && l.Fault != nil:
		return pause{until: l.At.Add(time.Second), why: l.Fault.Text}
	}
	return pause{}
}
