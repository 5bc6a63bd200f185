package ha

import (
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// authorityRules stop a server that may write without authority (safety sections 1 and 4). They come before all other rules.
var authorityRules = []Rule{
	{"authority.overdue", authorityOverdue},
	{"authority.lost", authorityLost},
	{"authority.ending", authorityEnding},
	{"authority.none", authorityNone},
	{"authority.unguarded", authorityUnguarded},
}

// authorityOverdue kills the server if its stop, or a task that was cancelled for the stop, does not end in time.
func authorityOverdue(now time.Time, v *View) Verdict {
	t := v.Task
	if t == nil {
		return pass("no task runs")
	}
	switch {
	case t.Task.Kind == postgres.TaskStop && !t.Task.By.IsZero() && !v.before(now, t.Task.By.Add(overdue)):
	case t.Cancelled != "" && t.Task.Kind != postgres.TaskStop && !v.before(now, v.cancelledBy().Add(overdue)):
	default:
		return pass("the running task is not overdue")
	}
	if v.before(now, v.Killed.Add(time.Second)) {
		return pass("the server was killed a moment ago")
	}
	return act("the server did not stop in time: killing it", KillServer{Cause: "stop overdue"})
}

// The beginnings of two reasons for a demotion.
const (
	lostKey     = "lost the leader key: "
	withoutLock = "demoting self because I do not have the lock"
)

// overdue is how long a stop may miss its time before the server is killed from outside of the task.
const overdue = 300 * time.Millisecond

// cancelledBy is when a cancelled task must have ended.
func (v *View) cancelledBy() time.Time { return v.Task.CancelledAt }

// authorityLost demotes at once when the store has said that the leader key is not ours any more: another may lead already.
func authorityLost(now time.Time, v *View) Verdict {
	if v.Lease.State != LeaseLost {
		return pass("the store has not said that we lost the leader key")
	}
	return v.demote(now, v.stopBy(now), lostKey+v.Lease.Cause)
}

// authorityEnding demotes cleanly when the leader key could not be renewed and the authority is about to end. Until then an unreachable
// store causes no downtime.
func authorityEnding(now time.Time, v *View) Verdict {
	if !v.leads() {
		return pass("we do not hold the leader key")
	}
	b := v.budget()
	if v.before(now, b.Rule) {
		return pass("our authority is still valid")
	}
	if w := &v.Watchdog; v.Lease.RenewFailed.IsZero() && b.End.Before(v.Lease.Auth.End()) {
		return v.demote(now, b.Kill, "demoting self before the watchdog resets the machine: it was not kept alive: "+w.Problem)
	}
	if v.lapses(now) {
		return v.demote(now, b.Kill, "demoting self because "+v.unfitDisk())
	}
	return v.demote(now, b.Kill, "demoting self because DCS is not accessible and I was a leader"+v.failsafeProblem())
}

// authorityNone demotes a writable server that never had authority: one that somebody promoted by hand, or that was found running when
// the agent started and whose leader key could not be confirmed in time.
func authorityNone(now time.Time, v *View) Verdict {
	switch {
	case v.leads():
		return pass("we hold the leader key")
	case v.Adopted && v.before(now, v.grace()) && v.other() == nil:
		return pass("the server was found running; confirming our authority")
	case v.Adopted && v.before(now, v.grace()) && v.ownOldKey():
		return pass("the server was found running; taking over the leader key of our earlier run")
	case v.Adopted && v.before(now, v.grace()) && v.other().Name == v.Self.Name && !v.nameChecked():
		return pass("the server was found running; checking whether the leader key with our name is ours")
	}
	return v.demote(now, v.stopBy(now), withoutLock+" and my server is writable")
}

// authorityUnguarded demotes a writable server that nothing would stop if this agent froze. Either its fence was lost and could not be
// armed again at once, or the server was found running or was promoted by hand, and no fence accepts it.
func authorityUnguarded(now time.Time, v *View) Verdict {
	f := &v.Fence
	switch {
	case f.Unguarded.IsZero():
		return pass("the fence guards the server, or there is none")
	case !v.leads():
		return pass("without the leader key, no fence is armed")
	case v.before(now, v.guardBy()):
		return pass("the fence is being armed")
	}
	why := f.Problem
	if why == "" {
		why = f.Lost
	}
	if why == "" {
		why = "it does not answer"
	}
	return v.demote(now, earliest(v.stopBy(now), v.budget().Kill), "demoting self because my server has no guard: the fence cannot be armed: "+why)
}

// stopTime is what a stop may take at the given ttl.
func stopTime(ttl time.Duration) time.Duration {
	return NewBudget(Authority{TTL: ttl}, ttl).Stop
}

// stopBy is by when a server that may not write has to be down: a stop that was already under way is given no more time than one
// that begins now.
func (v *View) stopBy(now time.Time) time.Time {
	if t := v.Task; t != nil && t.Task.Kind == postgres.TaskStop && t.Cancelled != "" {
		now = t.CancelledAt
	}
	return now.Add(stopTime(v.Settings.TTL))
}

// demote stops the server by the given time; a task that stands in the way is cancelled first. So is a stop for a hand-over: its checkpoint,
// and the user's before_stop, run while clients still work, and may take minutes.
func (v *View) demote(now, by time.Time, why string) Verdict {
	t := v.Task
	switch {
	case t == nil:
		return act(why, RunTask{Task: v.orderly(now, postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopFast, By: by}), Why: WhyDemote})
	case t.Task.Kind == postgres.TaskStop && (t.Why == WhyDemote || !v.Killed.Before(t.Since)):
		return pass("the server is being stopped")
	case t.Task.Kind == postgres.TaskStop && t.Cancelled != "":
		// It had signalled the server before it could be cancelled: the clients are going. What may not outlive the
		// authority is killed.
		if v.before(now, by) {
			return pass("the server is being stopped")
		}
		return act("our authority is ending and the server is still stopping: killing it", KillServer{Cause: why})
	case t.Cancelled != "":
		return pass("the blocking task is ending")
	}
	return act(why, CancelTask{Task: t.ID, Cause: why})
}
