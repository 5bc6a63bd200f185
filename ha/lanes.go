package ha

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// Whether an action can begin now is answered in this file alone. A rule names the action; what keeps it from beginning is found here: its lane is
// taken, or it has failed a moment ago.

// free reports whether a lane can take an action.
func (v *View) free(l Lane) bool { return v.Lanes[l].ID == 0 }

// watch looks at the server once per pause, and waits meanwhile. That a look is under way is not worth a word.
func (v *View) watch(now time.Time, pause time.Duration, why string) Verdict {
	if v.before(now, v.Local.Sent.Add(pause)) || !v.free(LaneObserve) {
		return wait("%s", why)
	}
	return act(why, Observe{})
}

// hindrance says why one of these actions cannot begin now; "": all of them can.
func (v *View) hindrance(now time.Time, do []Action) string {
	for _, a := range do {
		why := ""
		switch lane := a.lane(); {
		case lane == LaneNow:
			why = v.done(now, a)
		case lane == LanePeer:
			why = v.asked(a)
		case !v.free(lane):
			why = v.underWay(lane)
		default:
			why = v.resting(now, a)
		}
		if why != "" {
			return why
		}
	}
	return ""
}

// underWay says what a lane is taken by, and since when. Of a store that is away it says that: one request in vain follows the other, and the sentence shall
// stay the same.
func (v *View) underWay(l Lane) string {
	if l == LaneStore && v.Store.Problem != "" {
		return v.storeAway()
	}
	return v.Lanes[l].Name + " is in progress" + since(v.Lanes[l].Since)
}

func (v *View) storeAway() string {
	return "DCS is not accessible: " + cmp.Or(v.Store.FailedWhy, v.Store.Problem) + since(v.Store.FailedAt)
}

func since(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return " (since " + t.Format(time.RFC3339) + ")"
}

// asked says that a member is being asked already.
func (v *View) asked(a Action) string {
	name := ""
	switch a := a.(type) {
	case PollPeer:
		name = a.Member.Name
	case PromptPeer:
		name = a.Member.Name
	case AwaitPeer:
		name = a.Member.Name
	}
	if p, ok := v.Peers[name]; ok && p.Asking != 0 {
		return name + " is being asked" + since(p.Sent)
	}
	return ""
}

// done says that an action which takes no time would change nothing: a rule that asks for it all the same would ask for ever.
func (v *View) done(now time.Time, a Action) string {
	done := false
	switch a := a.(type) {
	case CancelTask:
		done = v.Task == nil || v.Task.ID != a.Task || v.Task.Cancelled != ""
	case GiveUpRequest:
		done = v.Lanes[LaneStore].ID != a.Request || v.Lanes[LaneStore].Given
	case KillServer:
		done = v.Killed.Equal(now)
	case EndHandover:
		done = v.Handover == nil
	case ForgetClaim:
		done = v.Initialize.Mine == nil && !v.Initialize.Founded
	case SetSyncNames:
		done = a.Managed == v.Sync.Managed && a.Value == v.Sync.Value
	case SetOrder:
		done = a.Order == nil && v.Order == nil
	case ScheduleRestart:
		done = a.Restart == nil && v.Scheduled == nil
	case Reply:
		done = v.unawaited(a)
	}
	if done {
		return "the action is already done"
	}
	return ""
}

// unawaited reports whether nobody waits for that reply any more.
func (v *View) unawaited(r Reply) bool {
	return !slices.ContainsFunc(v.Commands, func(c PendingCommand) bool { return c.ID == r.Command })
}

// pause is what an action that has failed waits for.
type pause struct {
	until time.Time // zero: nothing
	times int       // how often it has failed in a row, where that is counted
	why   string    // and how
}

// atOnce is between two attempts at what cannot wait. Nothing is tried again sooner that has failed, whatever a rule wants.
const atOnce = 20 * time.Millisecond

// resting says why an action is not tried again yet; "": it may be.
func (v *View) resting(now time.Time, a Action) string {
	store := a.lane() == LaneStore
	p := v.localPause(a)
	if store {
		p = v.storePause(now, a)
	}
	failed := v.Failed[a.Name()]
	if least := failed.Add(atOnce); p.until.Before(least) && !(store && v.Store.Answered.After(failed)) {
		p.until = least
	}
	switch {
	case !v.before(now, p.until):
		return ""
	case store && v.Store.Problem != "":
		return v.storeAway()
	case p.times > 1:
		return fmt.Sprintf("the action failed %d times: %s", p.times, p.why)
	case p.why != "":
		return "the action failed a moment ago: " + p.why
	}
	return "the action failed a moment ago"
}

// storePause is that of a request to the store: short at first, longer while it is away. One that has answered another request since is asked at once what it
// knows, whatever has failed before: rules that decide by that come next.
func (v *View) storePause(now time.Time, a Action) pause {
	s := &v.Store
	failed := v.Failed[a.Name()]
	switch a.(type) {
	case RenewKey:
		return pause{until: v.Lease.RenewFailed.Add(retry), why: v.Lease.RenewProblem}
	case AcquireKey, ReleaseKey:
		return pause{until: failed.Add(retry)}
	case ClaimInitialize:
		return pause{until: v.Initialize.Failed.Add(time.Second)}
	case WriteInitialize, DropInitialize, WriteConfig, ClearFailover, WriteHistory, WriteSync, WriteEvent:
		return pause{until: s.WriteFailed.Add(time.Second)} // a store that is full, or that lets us read only, refuses each of them at once
	}
	switch {
	case s.Problem == "" && s.Answered.After(failed):
		return pause{}
	case s.Problem == "":
		return pause{until: failed.Add(retry)}
	}
	switch a.(type) {
	case LoadCluster:
		failed = s.Tried
	case KeepSession:
		failed = v.Session.Failed
	case Publish:
		failed = s.MemberFailed
	}
	return pause{until: failed.Add(v.sessionRetry(now))}
}

// localPause is that of work on this machine.
func (v *View) localPause(action Action) pause {
	switch a := action.(type) {
	case ArmFence, DisarmFence:
		return pause{until: v.Fence.Failed.Add(v.fencePause()), why: v.Fence.Problem}
	case ArmWatchdog:
		return pause{until: v.Watchdog.Failed.Add(watchdogPause), why: v.Watchdog.Problem}
	case DisarmWatchdog:
		return pause{until: v.Watchdog.StopFailed.Add(watchdogPause)}
	case Configure:
		return pause{until: v.Configured.Failed.Add(v.Settings.LoopWait), why: v.Configured.Problem}
	case EnsureSlots:
		if v.Configured.Slots == "" { // the last order has failed
			return pause{until: v.Configured.SlotsAt.Add(time.Second)}
		}
	case RunTask:
		return v.taskPause(a)
	}
	return pause{}
}

// taskPause is that of work on the server. The stop of a server that has no right to write is tried again at once.
func (v *View) taskPause(a RunTask) pause {
	l, r := v.last(a.Task.Kind), &v.Rejoin
	switch {
	case a.Why == WhyDemote || a.Task.Kind == postgres.TaskLineage: // follow.lineage has pauses of its own, also after an answer that told nothing
		return pause{}
	case a.Task.Kind == postgres.TaskStart: // pauses grow, up to loop_wait
		n := v.Local.StartFailures
		return pause{until: v.Local.StartFailed.Add(min(time.Duration(n*n)*500*time.Millisecond, v.Settings.LoopWait)), times: n, why: v.Local.StartProblem}
	case a.Task.Kind == postgres.TaskClone && a.Task.Upstream != nil:
		return pause{until: v.Peers[a.Task.Upstream.Name].CloneFailed.Add(v.Settings.LoopWait), why: v.cloneFault()}
	case a.Task.Kind == postgres.TaskClone && l != nil && l.Fault != nil:
		return pause{until: l.At.Add(v.Settings.LoopWait), why: l.Fault.Text}
	case a.Task.Kind == postgres.TaskRewind && r.Rewinds > 0:
		return pause{until: r.Failed.Add(time.Second), why: r.Problem}
	case l != nil && l.Fault != nil:
		return pause{until: l.At.Add(time.Second), why: l.Fault.Text}
	}
	return pause{}
}
