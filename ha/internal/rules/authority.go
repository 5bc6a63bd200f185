package rules

import (
	"time"

	"github.com/tanist-ha/tanist/ha/internal/report"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// authorityRules stop a server that may write without authority (safety sections 1 and 4). They
// come before all other rules.
var authorityRules = []Rule{
	{"authority.overdue", unlessPaused, reportsFailure(authorityOverdue)},
	{"authority.lost", unlessPaused, reportsFailure(authorityLost)},
	{"authority.ending", unlessPaused, reportsFailure(authorityEnding)},
	{"authority.none", unlessPaused, reportsFailure(authorityNone)},
	{"authority.unguarded", unlessPaused, reportsFailure(authorityUnguarded)},
}

func authorityApplies(_ time.Time, v *state.View) (bool, string) {
	return v.MayWrite(), "the server cannot be writable"
}

// authorityOverdue kills the server if its stop, or a task that was cancelled for the stop, does
// not end in time.
func authorityOverdue(now time.Time, v *state.View) Verdict {
	t := v.Task
	if t == nil {
		return pass("no task runs")
	}
	switch {
	case t.Task.Kind == postgres.TaskStop && !t.Task.By.IsZero() && !v.Before(now, t.Task.By.Add(stopOverdueGrace)):
	case t.Cancelled != "" && t.Task.Kind != postgres.TaskStop &&
		!v.Before(now, cancelDeadline(v).Add(stopOverdueGrace)):
	default:
		return pass("the running task is not overdue")
	}
	if v.Before(now, v.Killed.Add(time.Second)) {
		return pass("the server was killed a moment ago")
	}
	return act("the server did not stop in time: killing it", state.KillServer{Cause: "stop overdue"})
}

// stopOverdueGrace is how long a stop may miss its deadline before the server is killed from
// outside the task.
const stopOverdueGrace = 300 * time.Millisecond

// cancelDeadline is when a cancelled task must have ended.
func cancelDeadline(v *state.View) time.Time { return v.Task.CancelledAt }

// authorityLost demotes at once when the store has said that the leader key is no longer ours:
// another member may already lead.
func authorityLost(now time.Time, v *state.View) Verdict {
	if v.Lease.State != state.LeaseLost {
		return pass("the store has not said that we lost the leader key")
	}
	return demote(now, v, stopDeadline(now, v), "lost the leader key: "+v.Lease.Cause)
}

// authorityEnding demotes cleanly when the leader key could not be renewed and the authority is
// about to end. Until then an unreachable store causes no downtime.
func authorityEnding(now time.Time, v *state.View) Verdict {
	if !v.Leads() {
		return pass("we do not hold the leader key")
	}
	b := v.Budget()
	if v.Before(now, b.Rule) {
		return pass("our authority is still valid")
	}
	if w := &v.Watchdog; v.Lease.RenewFailed.IsZero() && b.End.Before(v.Lease.Auth.End()) {
		return demote(now, v, b.Kill,
			"demoting self before the watchdog resets the machine: it was not kept alive: "+w.Problem)
	}
	if letsKeyExpire(now, v) {
		return demote(now, v, b.Kill, "demoting self because "+diskProblem(v))
	}
	return demote(now, v, b.Kill, "demoting self because DCS is not accessible and I was a leader"+failsafeProblem(v))
}

// authorityNone demotes a writable server that never had authority: one that was promoted by
// hand, or that was found running when the agent started and whose leader key could not be
// confirmed in time.
func authorityNone(now time.Time, v *state.View) Verdict {
	switch {
	case v.Leads():
		return pass("we hold the leader key")
	case v.Adopted && v.Before(now, adoptionDeadline(v)) && v.OtherLeader() == nil:
		return pass("the server was found running; confirming our authority")
	case v.Adopted && v.Before(now, adoptionDeadline(v)) && v.IsKeyFromEarlierRun():
		return pass("the server was found running; taking over the leader key of our earlier run")
	case v.Adopted && v.Before(now, adoptionDeadline(v)) && v.OtherLeader().Name == v.Self.Name && !v.NameChecked():
		return pass("the server was found running; checking whether the leader key with our name is ours")
	}
	return demote(now, v, stopDeadline(now, v), report.WithoutLockLine+" and my server is writable")
}

// authorityUnguarded demotes a writable server that nothing would stop if this agent froze. Either
// its fence was lost and could not be armed again at once, or the server was found running or was
// promoted by hand, and no fence accepts it.
func authorityUnguarded(now time.Time, v *state.View) Verdict {
	f := &v.Fence
	switch {
	case f.Unguarded.IsZero():
		return pass("the fence guards the server, or there is none")
	case !v.Leads():
		return pass("without the leader key, no fence is armed")
	case v.Before(now, unguardedDeadline(v)):
		return pass("the fence is being armed")
	}
	why := f.Problem
	if why == "" {
		why = f.Lost
	}
	if why == "" {
		why = "it does not answer"
	}
	by := earliest(stopDeadline(now, v), v.Budget().Kill)
	return demote(now, v, by, "demoting self because my server has no guard: the fence cannot be armed: "+why)
}

// earliest returns the earlier of two times, where zero means never.
func earliest(a, b time.Time) time.Time {
	if a.IsZero() || (!b.IsZero() && b.Before(a)) {
		return b
	}
	return a
}

// stopTimeout is how long a stop may take at the given ttl.
func stopTimeout(ttl time.Duration) time.Duration {
	return state.NewBudget(state.Authority{TTL: ttl}, ttl).Stop
}

// stopDeadline is when a server without the right to write must be down. A stop that is already in
// progress gets no more time than a new one.
func stopDeadline(now time.Time, v *state.View) time.Time {
	if t := v.Task; t != nil && t.Task.Kind == postgres.TaskStop && t.Cancelled != "" {
		now = t.CancelledAt
	}
	return now.Add(stopTimeout(v.Settings.TTL))
}

// demote stops the server by the given time. It first cancels any running task. That includes a
// stop for a hand-over, whose before_stop script runs while clients still work, and may take
// minutes.
func demote(now time.Time, v *state.View, by time.Time, why string) Verdict {
	t := v.Task
	switch {
	case t == nil:
		stop := postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopFast, By: by}
		return act(why, state.RunTask{Task: withStopLimits(now, v, stop), Why: state.WhyDemote})
	case t.Task.Kind == postgres.TaskStop && (t.Why == state.WhyDemote || !v.Killed.Before(t.Since)):
		return pass("the server is being stopped")
	case t.Task.Kind == postgres.TaskStop && t.Cancelled != "":
		// The stop signalled the server before it could be cancelled, so clients are disconnecting.
		// The server is killed if it would outlive our authority.
		if v.Before(now, by) {
			return pass("the server is being stopped")
		}
		return act("our authority is ending and the server is still stopping: killing it", state.KillServer{Cause: why})
	case t.Cancelled != "":
		return pass("the blocking task is ending")
	}
	return act(why, state.CancelTask{Task: t.ID, Cause: why})
}
