package rules

import (
	"time"

	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// busyRules are the duties of a leader that cannot wait for the end of a task, or of the
// preparation of a shutdown. The sections below wait for it, and a task may take an hour.
var busyRules = []Rule{
	{"busy.sync", unlessPaused, inParallel(state.LaneStore, busySync)},
	{"busy.look", unlessPaused, inParallel(state.LaneObserve, busyLook)},
	{"busy.disk", unlessPaused, inParallel(state.LanePeer, busyDisk)},
	{"busy.hung", unlessPaused, reportsFailure(busyHung)},
}

func busyApplies(now time.Time, v *state.View) (bool, string) {
	return v.HoldsKey() && v.Task != nil || preparesShutdown(now, v), "we do not lead, or no task runs"
}

// servesDuringStop reports whether clients of a synchronous primary still commit, although its stop
// is prepared or has begun. After the signal the standbys are disconnected, and have to stay in
// /sync.
func servesDuringStop(now time.Time, v *state.View) bool {
	t := v.Task
	isSynchronous, _ := syncApplies(now, v)
	serves := t == nil || t.Task.Stop == postgres.StopFast && t.Phase == "" && t.Why != state.WhyDemote
	return isSynchronous && serves && !v.StoreChanged() && !v.StoreHasOtherCluster() && !endsWithSynchronousStandby(v)
}

// busySync is sync.keep until a planned stop signals the server, as while before_stop runs.
func busySync(now time.Time, v *state.View) Verdict {
	if !servesDuringStop(now, v) {
		return pass("no stop lets clients work")
	}
	return syncKeep(now, v)
}

// busyLook is sync.look during the same time.
func busyLook(now time.Time, v *state.View) Verdict {
	if !servesDuringStop(now, v) {
		return pass("no stop lets clients work")
	}
	return syncLook(now, v)
}

// busyDisk asks the standbys when the disk hangs, and the task with it. If one of them could lead,
// the leader key is left to expire, as by leader.sick.
func busyDisk(now time.Time, v *state.View) Verdict {
	if a := lastingHealthProblem(now, v); a != nil && a.Kind == postgres.DiskHangs {
		if polls, _ := candidatePolls(now, v); len(polls) > 0 {
			return act(a.Cause+": looking for a candidate", polls...)
		}
	}
	return pass("the disk answers, or the standbys were asked")
}

// busyHung kills a server whose postmaster has hung for a ttl while it is to be promoted. The
// promotion needs the postmaster, and no client can write yet.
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
