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
	if f := v.Store.Cluster.Failover; f != nil && isRecent(f.Candidate) && isFitForManualFailover(v, f) {
		return true
	}
	if hasNothingToServe(v) {
		return slices.ContainsFunc(requestCandidates(v, ""), func(m dcs.Member) bool {
			return isRecent(m.Name) && mayReplaceHungServer(v, &m)
		})
	}
	// A primary may still commit, as when a rarely used tablespace hangs. It must not be stopped
	// for a standby that vacant.lagging would then hold back.
	candidate, _ := countVotes(v, func(name string) bool { return isRecent(name) && !lagsTooFar(v, name) })
	_, votes := countVotes(v, isRecent)
	return candidate != nil && votes > v.SyncKey().Quorum
}

// isFitForManualFailover reports whether f is a failover to a member that could carry it out. The
// operator accepts its lag, and it needs neither a place in /sync nor a quorum.
func isFitForManualFailover(v *state.View, f *dcs.Failover) bool {
	m, a := v.Store.Cluster.Member(f.Candidate), v.Peers[f.Candidate].Answer
	if f.Leader != "" || m == nil || m.Name == v.Self.Name || !a.Reachable || a.NoData {
		return false
	}
	// Its answer may be from before a crash, and a primary that still commits needs a successor.
	isUsable := m.Data.State == dcs.StateRunning || hasNothingToServe(v) && m.Data.State != dcs.StateStartFailed
	return isUsable && v.Candidate(m, &a).Barred() == ""
}

// lagsTooFar reports whether a member's last answer is further behind the position that we have
// published than maximum_lag_on_failover.
func lagsTooFar(v *state.View, name string) bool {
	c := v.Store.Cluster
	c.Status.Optime = max(c.Status.Optime, v.Lease.Internal.Optime)
	return lagOf(&c, v.Peers[name].Answer.Position) > v.Settings.MaximumLagOnFailover
}

// hasNothingToServe reports whether our server is down, was told to stop, or is not promoted yet.
// The expiry of the key then costs no client its session.
func hasNothingToServe(v *state.View) bool {
	t := v.Task
	isStopping := t != nil && t.Task.Kind == postgres.TaskStop && !servesUntilSignal(t)
	isPromoting := t != nil && t.Task.Kind == postgres.TaskPromote && t.Phase != postgres.PhaseReady
	return !v.IsRunning() || isStopping || isPromoting
}

// mayReplaceHungServer reports whether m is better than a server that serves nobody. A stopped
// member counts, as it starts only when the key is gone. One outside /sync needs a manual failover,
// so it counts only if we cannot simply start the primary again.
func mayReplaceHungServer(v *state.View, m *dcs.Member) bool {
	a := v.Peers[m.Name].Answer
	facts := v.ElectionCandidate(m, &a)
	if v.Task != nil || v.Local.Obs.Standby || v.Fence.Problem != "" {
		facts = v.Candidate(m, &a)
	}
	isUsable := a.Reachable && !a.NoData && m.Data.State != dcs.StateStartFailed
	return isUsable && facts.Barred() == "" && (a.Position.LSN == 0 || !lagsTooFar(v, m.Name))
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
		return waitAndObserve(now, v, hungDiskCheckInterval, a.Cause+": the server has to stop, because its leader "+
			"lease has ended")
	}
	why := a.Cause + ": letting the leader lease expire, unless the disk responds in time"
	return waitAndObserve(now, v, hungDiskCheckInterval, why).until(v.Budget().Rule)
}
