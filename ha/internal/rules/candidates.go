package rules

import (
	"cmp"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/internal/cluster/takeover"
	"github.com/tanist-ha/tanist/postgres"
)

// whyMemberBarred says why another member may not lead in an election.
func whyMemberBarred(now time.Time, v *state.View, m *dcs.Member, a *state.PeerAnswer) string {
	f := v.ElectionCandidate(m, a)
	// An expired key may show a tag or a pause that has been removed since.
	if a.Reachable && v.Store.Cluster.Member(m.Name) == nil {
		f.Never = a.Tags.NoFailover
	}
	f.Unasked = leftOutOfFailsafe(now, v, m.Name)
	f.NoStore = false // that may be over in a moment: precedenceEnd says how long it is waited for
	return f.Barred()
}

// WhySelfBarred says why this node may not lead.
func WhySelfBarred(now time.Time, v *state.View) string {
	return takeover.Facts{Never: v.Settings.Tags.NoFailover, Unfitness: Unfitness(now, v)}.Barred()
}

// prePromoteBackoffEnd is until when this node leaves the leader key to others because pre_promote
// refused its promotion. It is zero if there was no recent refusal.
func prePromoteBackoffEnd(now time.Time, v *state.View) time.Time {
	l := v.LastResult(postgres.TaskPromote)
	if l == nil || !l.Fault.Is(state.FaultRefused) || !v.Before(now, l.At.Add(v.LongestTTL(now))) {
		return time.Time{}
	}
	return l.At.Add(v.LongestTTL(now))
}

// fenceBackoffEnd is until when this node leaves the leader key to others because its fence could
// not be armed. It is zero if there was no recent failure.
func fenceBackoffEnd(now time.Time, v *state.View) time.Time {
	end := v.Fence.Failed.Add(v.Settings.LoopWait)
	if !v.Self.Fenced || v.Fence.Failures < state.MaxFenceAttempts || !v.Before(now, end) {
		return time.Time{}
	}
	return end
}

// reloadBackoffEnd is until when this node leaves the leader key to others because its standby
// ignores the reload that a promotion needs. It is zero once the standby has reloaded.
func reloadBackoffEnd(now time.Time, v *state.View) time.Time {
	end := v.Internal.ReloadIgnored.Add(v.LongestTTL(now))
	if v.SyncPhase() != state.SyncReloading || !v.Before(now, end) {
		return time.Time{}
	}
	return end
}

// Unfitness lists why this node is unfit now: the reasons in its member key, with their details,
// and the recent failures after which it leaves the leader key to others. Those do not wait for it
// then, whatever its WAL position. So a guard must also fail under a second leader key, because a
// shortage of memory may be over by then.
func Unfitness(now time.Time, v *state.View) (u takeover.Unfitness) {
	if why := v.RequiredWatchdogProblem(now); why != "" {
		u = u.With(takeover.WatchdogMissing, why)
	}
	if why := diskProblem(v); why != "" {
		u = u.With(takeover.DiskProblem, why)
	}
	u = u.WithIf(takeover.PrePromoteRefused, !prePromoteBackoffEnd(now, v).IsZero()).
		WithIf(takeover.ReloadTimedOut, !reloadBackoffEnd(now, v).IsZero()).
		WithIf(takeover.GuardFailed, !fenceBackoffEnd(now, v).IsZero() && v.Fence.Failures > state.MaxFenceAttempts)
	for _, r := range v.Unfitness() {
		u = u.With(takeover.Cause(r.Cause), "")
	}
	return u
}

// requestCandidates lists the members that are polled for a request. The state in a member's key
// excludes none: it may be from before the last change of the leader.
func requestCandidates(v *state.View, named string) []dcs.Member {
	var c []dcs.Member
	for _, m := range v.Store.Cluster.Members {
		excluded := m.Name == v.Self.Name || m.Data.APIURL == "" || (named != "" && m.Name != named)
		if !excluded && v.Candidate(&m, nil).Barred() == "" {
			c = append(c, m)
		}
	}
	return c
}

// handoverCandidates lists the members that a planned hand-over may go to, before they are polled.
func handoverCandidates(v *state.View, named string) []dcs.Member {
	return slices.DeleteFunc(requestCandidates(v, named), func(m dcs.Member) bool { return !takeover.IsRunning(&m) })
}

// hasCandidates reports whether any candidate of our hand-over may still take the leader key.
func hasCandidates(v *state.View, named string) bool {
	return slices.ContainsFunc(handoverCandidates(v, named), func(m dcs.Member) bool {
		p := v.Peers[m.Name]
		return !p.Answer.Leaving || p.At.Before(v.Handover.EndAt)
	})
}

// electableStandby returns a member that recently replied as a standby that may lead, or nil. In
// quorum mode, enough of them must reply to elect one without this node's vote.
func electableStandby(now time.Time, v *state.View) *dcs.Member {
	isRecent := func(name string) bool { return v.Before(now, v.Peers[name].AskedAt.Add(v.Settings.LoopWait)) }
	if candidate, votes := countVotes(v, isRecent); votes > v.SyncKey().Quorum {
		return candidate
	}
	return nil
}

// countVotes returns a member that has answered as a standby that may lead, or nil, and how many
// members would vote in its election. A member of /sync that may not lead still has a vote.
func countVotes(v *state.View, isRecent func(name string) bool) (candidate *dcs.Member, votes int) {
	for _, m := range candidatesAndVoters(v) {
		switch a := v.Peers[m.Name].Answer; {
		case !a.Reachable || !a.InRecovery || !isRecent(m.Name):
		case isHandoverCandidate(v, m.Name) && v.ElectionCandidate(&m, &a).Barred() == "":
			candidate, votes = cmp.Or(candidate, &m), votes+1
		case v.SyncKey().Lists(m.Name) && a.Unfit == "":
			votes++
		}
	}
	return candidate, votes
}

// candidatesAndVoters are the standbys whose answers an election would need.
func candidatesAndVoters(v *state.View) []dcs.Member {
	members, key := handoverCandidates(v, ""), v.SyncKey()
	for _, m := range v.Store.Cluster.Members {
		if key.Quorum > 0 && m.Name != v.Self.Name && key.Lists(m.Name) && !isHandoverCandidate(v, m.Name) {
			members = append(members, m)
		}
	}
	return members
}

func isHandoverCandidate(v *state.View, name string) bool {
	return slices.ContainsFunc(handoverCandidates(v, ""), func(m dcs.Member) bool { return m.Name == name })
}

// candidatePolls lists the polls needed to know which member could lead instead of us, and reports
// whether replies are pending. A member that has just failed to answer is polled again, but not
// awaited: with two such members, one of the polls could always be in progress.
func candidatePolls(now time.Time, v *state.View) (polls []state.Action, waiting bool) {
	since, maxAge := v.Lease.Since, v.Settings.LoopWait
	for _, m := range candidatesAndVoters(v) {
		if !hasFreshAnswer(now, v, m.Name, since, maxAge) {
			polls = append(polls, ask(now, v, &m, since, maxAge)...)
			isSilent := !v.Peers[m.Name].Answer.Reachable &&
				hasFreshAnswer(now, v, m.Name, since, maxAge+state.UnreachableAnswerMaxAge)
			waiting = waiting || isBeingAsked(v, m.Name) && !isSilent
		}
	}
	return polls, waiting
}
