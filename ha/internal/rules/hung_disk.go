package rules

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// No signal may end a server whose disk hangs, and the leader key must not be released while the
// server lives. So its leader stops renewing, and the key expires like that of a lost host. The
// rest of the lease is the grace period: if the disk responds in time, renewals go on (safety 1.9).

// hungDisk returns the problem of a disk that hangs. It is nil in maintenance mode.
func hungDisk(v *state.View) *postgres.Ailment {
	if a := actionableHealthProblem(v); a != nil && a.Kind == postgres.DiskHangs {
		return a
	}
	return nil
}

// letsKeyExpire reports whether we do not renew our leader lease, because the disk hangs and the
// last answers of the standbys say that one of them can take over. The lease must last until they
// would have reported a hang of shared storage too.
func letsKeyExpire(v *state.View) bool {
	if hungDisk(v) == nil || v.Budget().Rule.Before(v.Local.Incapable.Add(sharedHangDelay(v))) {
		return false
	}
	isRecent := func(name string) bool { return hasAnswer(v, name, v.Local.Incapable) }
	if hasNothingToServe(v) {
		return slices.ContainsFunc(requestCandidates(v, ""), func(m dcs.Member) bool {
			a := v.Peers[m.Name].Answer
			return isRecent(m.Name) && a.Reachable && !a.NoData && v.Candidate(&m, &a).Barred() == ""
		})
	}
	candidate, votes := countVotes(v, isRecent)
	return candidate != nil && votes > v.SyncKey().Quorum
}

// hasNothingToServe reports whether our server is down, is being stopped, or is not promoted yet.
// The expiry then costs no client its session, so any member with a sound disk is worth it. One
// that is stopped starts only when the key is gone, and a manual failover needs no place in /sync.
func hasNothingToServe(v *state.View) bool {
	t := v.Task
	return !v.IsRunning() || t != nil && (t.Task.Kind == postgres.TaskStop || t.Task.Kind == postgres.TaskPromote)
}

// sharedHangDelay is how much later than we a standby may report the same hang. Its probe begins
// with its next observation, which our poll causes at the latest, and times out after 10 s.
func sharedHangDelay(v *state.View) time.Duration {
	return min(v.Settings.LoopWait, 10*time.Second) + 2*maxAwaitedAge
}

// hungDiskPolls keep the standbys' answers recent.
func hungDiskPolls(now time.Time, v *state.View) (polls []state.Action) {
	members := candidatesAndVoters(v)
	if hasNothingToServe(v) {
		members = requestCandidates(v, "")
	}
	for _, m := range members {
		polls = append(polls, ask(now, v, &m, v.Local.Incapable, maxAwaitedAge)...)
	}
	return polls
}

// hungDiskCheckInterval is how soon a leader notices that its disk responds again.
const hungDiskCheckInterval = 5 * state.RetryInterval

// awaitHungDisk is what a leader does while its disk hangs. It never stops the server at once,
// however long the hang has lasted: a standby that has just recovered may share our storage.
func awaitHungDisk(now time.Time, v *state.View, a *postgres.Ailment) Verdict {
	switch polls := hungDiskPolls(now, v); {
	case v.Store.Sent.Before(v.Local.Incapable) && v.Store.Problem == "":
		return act(a.Cause+": reading the current members", state.LoadCluster{})
	case len(polls) > 0:
		return act(a.Cause+": looking for a candidate", polls...)
	case !letsKeyExpire(v):
		return pass(a.Cause + ", but it is not known yet that another member can take over")
	case !v.Before(now, v.Budget().Rule):
		return waitAndObserve(now, v, hungDiskCheckInterval, a.Cause+": the server has to stop, as its lease is over")
	}
	why := a.Cause + ": letting the leader lease expire, unless the disk responds in time"
	return waitAndObserve(now, v, hungDiskCheckInterval, why).until(v.Budget().Rule)
}

// leaveHungDisk is what a leader does whose server is down when the grace period is over. A start
// would renew the lease, and hang.
func leaveHungDisk(now time.Time, v *state.View, a *postgres.Ailment) Verdict {
	if d := crashHandOver(now, v, v.Local.Incapable, a.Cause); d.matched || !letsKeyExpire(v) {
		return d
	}
	return waitAndObserve(now, v, hungDiskCheckInterval, a.Cause+": waiting for the leader key to expire")
}
