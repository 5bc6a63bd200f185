package rules

import (
	"time"

	"github.com/tanist-ha/tanist/ha/internal/report"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// authorityRules stop a server that may accept writes without a valid leader lease (safety sections
// 1 and 4). They come before all other rules.
var authorityRules = []Rule{
	{"authority.overdue", unlessPaused, reportsFailure(authorityOverdue)},
	{"authority.lost", unlessPaused, reportsFailure(authorityLost)},
	{"authority.ending", unlessPaused, reportsFailure(authorityEnding)},
	{"authority.none", unlessPaused, reportsFailure(authorityNone)},
	{"authority.unguarded", unlessPaused, reportsFailure(authorityUnguarded)},
}

func authorityApplies(_ time.Time, v *state.View) (bool, string) {
	return v.MayWrite(), "the server cannot be accepting writes"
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
	case t.Cancelled != "" && t.Task.Kind != postgres.TaskStop && !v.Before(now, t.CancelledAt.Add(stopOverdueGrace)):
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

// authorityLost demotes the server at once when the DCS reports that the leader key is no longer
// ours: another member may already be the leader.
func authorityLost(now time.Time, v *state.View) Verdict {
	if v.Lease.State != state.LeaseLost {
		return pass("the DCS has not reported that we lost the leader key")
	}
	return demote(now, v, stopDeadline(now, v), "lost the leader key: "+v.Lease.Cause)
}

// authorityEnding demotes the server cleanly when the leader key could not be renewed and the
// leader lease is about to expire. Until then an unreachable DCS causes no downtime.
func authorityEnding(now time.Time, v *state.View) Verdict {
	if !v.Leads() {
		return pass("we do not hold the leader key")
	}
	b := v.Budget()
	if v.Before(now, b.Rule) {
		return pass("our leader lease is still valid")
	}
	if letsKeyExpire(v) {
		return demote(now, v, b.Kill, "demoting self because "+diskProblem(v))
	}
	if w := &v.Watchdog; v.Lease.RenewFailed.IsZero() && b.End.Before(v.Lease.Auth.End()) {
		return demote(now, v, b.Kill,
			"demoting self before the watchdog resets the machine: it was not kept alive: "+w.Problem)
	}
	why := "demoting self because DCS is not accessible and I was a leader" + failsafeProblem(v)
	if cpuAllowance(now, v) > 0 {
		why += "; the agent is short of CPU time"
	}
	return demote(now, v, b.Kill, why)
}

// authorityNone demotes a writable server that never had a leader lease: one that was promoted by
// hand, or one that was already running when the agent started and whose leader key could not be
// confirmed in time.
func authorityNone(now time.Time, v *state.View) Verdict {
	switch {
	case v.Leads():
		return pass("we hold the leader key")
	case v.Adopted && v.Before(now, adoptionDeadline(v)) && v.OtherLeader() == nil:
		return pass("the server was found running; confirming our leader lease")
	case v.Adopted && v.Before(now, adoptionDeadline(v)) && v.IsKeyFromEarlierRun():
		return pass("the server was found running; taking over the leader key of the previous agent process")
	case v.Adopted && v.Before(now, adoptionDeadline(v)) && v.OtherLeader().Name == v.Self.Name && !v.NameChecked():
		return pass("the server was found running; checking whether the leader key with our name is ours")
	}
	return demote(now, v, stopDeadline(now, v), report.WithoutLockLine+" and my server is writable")
}

// authorityUnguarded demotes a writable server that nothing would stop if this agent froze. Either
// its fence was lost and could not be armed again at once, or the server was found running or was
// promoted by hand, and the fence cannot be armed for it.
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
