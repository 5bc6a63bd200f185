package rules

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// hasStoppedCandidate reports whether another member could lead once its server is started.
func hasStoppedCandidate(v *state.View) bool {
	return slices.ContainsFunc(v.Store.Cluster.Members, func(m dcs.Member) bool {
		return m.Name != v.Self.Name && m.Data.State == dcs.StateStopped && v.Candidate(&m, nil).Barred() == ""
	})
}

// releaseIfUnpromotable releases the leader key if our standby has answered no SQL for W, and
// another member could lead. One that was told to promote is stopped first: it may still do so.
func releaseIfUnpromotable(now time.Time, v *state.View, why string) Verdict {
	mayPromote := v.PromotionPending() && v.Local.Obs.Standby
	if v.MayWrite() && !mayPromote || v.Local.Silent.IsZero() ||
		v.Before(now, v.Local.Silent.Add(v.LongestTTL(now))) {
		return pass("the server may accept writes, or may still begin to accept connections")
	}
	if electableStandby(now, v) != nil || hasStoppedCandidate(v) {
		if mayPromote {
			return demoteThenRelease(now, v, why+": stopping it, because its promotion was already requested")
		}
		return act(why+": releasing the leader key", Release(v, dcs.StateStartFailed))
	}
	if polls, _ := candidatePolls(now, v); len(polls) > 0 {
		return act(why+": looking for a candidate", polls...)
	}
	return pass(why + ", but no other member can take over")
}

// handOverStop is the task that stops a leader so that another member can lead: the named one, or
// any if named is empty.
func handOverStop(now time.Time, v *state.View, named string) postgres.Task {
	t := withStopLimits(now, v, postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopFast})
	if v.HoldsKey() {
		t.Heirs, t.Grace = possibleSuccessors(now, v, named), handoverGrace
	}
	return t
}

// StopBeforeRelease gets the verdict of every rule. If the verdict releases the leader key while
// the server may still carry out a promotion, it is replaced by a stop of the server (safety 3.5).
func StopBeforeRelease(now time.Time, v *state.View, d *Verdict) {
	releases := slices.ContainsFunc(d.Do, func(a state.Action) bool { _, ok := a.(state.ReleaseKey); return ok })
	if releases && v.PromotionPending() && v.MayWrite() && !v.IsPaused() {
		const why = "stopping the server, which may still carry out its promotion, before this step: "
		*d = demoteThenRelease(now, v, why+d.Text).asFailure()
	}
}

// demoteThenRelease stops the server and gives the key up.
func demoteThenRelease(now time.Time, v *state.View, why string) Verdict {
	if v.IsRunning() {
		stop := postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopFast, By: v.Budget().Kill}
		return act(why, state.RunTask{Task: withStopLimits(now, v, stop), Why: state.WhyDemote})
	}
	return act(why, Release(v, dcs.StateStopped))
}
