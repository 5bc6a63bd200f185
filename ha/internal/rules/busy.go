package rules

import (
	"time"

	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// busyRules do the leader's urgent work while a task, such as a start or a stop of the server, is
// running, or while a shutdown is being prepared. The rules of the later sections wait until the
// task has finished, which may take an hour.
var busyRules = []Rule{
	{"busy.sync", unlessPaused, inParallel(state.LaneStore, busySync)},
	{"busy.look", unlessPaused, inParallel(state.LaneObserve, busyLook)},
	{"busy.disk", unlessPaused, inParallel(state.LanePeer, busyDisk)},
	{"busy.hung", unlessPaused, reportsFailure(busyHung)},
}

func busyApplies(now time.Time, v *state.View) (bool, string) {
	isBusy := v.Task != nil || !v.IsRunning() && hungDisk(v) != nil // the guard may wait for its processes
	return v.HoldsKey() && isBusy || preparesShutdown(now, v), "this node is not the leader, or no task is running"
}

// servesDuringStop reports whether clients of a synchronous primary still commit, although its stop
// is prepared or has begun. After the signal the standbys are disconnected, and have to stay in
// /sync.
func servesDuringStop(now time.Time, v *state.View) bool {
	t := v.Task
	isSynchronous, _ := syncApplies(now, v)
	serves := t == nil && v.IsRunning() ||
		t != nil && t.Task.Stop == postgres.StopFast && t.Phase == "" && t.Why != state.WhyDemote
	return isSynchronous && serves && !v.StoreChanged() && !v.StoreHasOtherCluster() && !endsWithSynchronousStandby(v)
}

// busySync does the work of sync.keep during a planned stop, until the server is signalled: for
// example while before_stop runs.
func busySync(now time.Time, v *state.View) Verdict {
	if !servesDuringStop(now, v) {
		return pass("no planned stop is pending while clients are still served")
	}
	return syncKeep(now, v)
}

// busyLook does the work of sync.look during a planned stop, until the server is signalled.
func busyLook(now time.Time, v *state.View) Verdict {
	if !servesDuringStop(now, v) {
		return pass("no planned stop is pending while clients are still served")
	}
	return syncLook(now, v)
}

// busyDisk polls the other members if the disk hangs and blocks the running task, or the exit of
// the server's last processes. If one of them can take over, the leader key is left to expire, as
// in leader.sick.
func busyDisk(now time.Time, v *state.View) Verdict {
	if a := hungDisk(v); a != nil {
		if polls := hungDiskPolls(now, v); len(polls) > 0 {
			return act(a.Cause+": looking for a candidate", polls...)
		}
	}
	return pass("the disk responds, or the standbys were already polled")
}

// busyHung kills a server whose postmaster has hung for a ttl during a promotion. The promotion
// needs the postmaster, and the server does not accept writes yet.
func busyHung(now time.Time, v *state.View) Verdict {
	a := lastingHealthProblem(now, v)
	switch {
	case v.Task == nil || v.Task.Task.Kind != postgres.TaskPromote || a == nil || a.Kind != postgres.ServerHangs:
		return pass("no promotion waits for a postmaster that hangs")
	case !v.IsRunning() || v.Before(now, v.Killed.Add(time.Second)):
		return pass("the server was killed a moment ago")
	}
	return act(a.Cause+": killing the server", state.KillServer{Cause: a.Cause})
}
