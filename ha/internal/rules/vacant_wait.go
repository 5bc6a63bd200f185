package rules

import (
	"fmt"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// precedenceRules let a designated successor go first.
var precedenceRules = []Rule{
	{"vacant.session", unlessPaused, vacantSession},
	{"vacant.candidate-named", unlessPaused, vacantCandidateNamed},
	{"vacant.heir", unlessPaused, vacantHeir},
}

// waitingRules end a hand-over, or delay the election for a member that may have more WAL.
var waitingRules = []Rule{
	{"vacant.handed-to-us", unlessPaused, vacantHandedToUs},
	{"vacant.stopped-first", unlessPaused, vacantStoppedFirst},
	{"vacant.newcomer", unlessPaused, vacantNewcomer},
	{"vacant.left-behind", unlessPaused, vacantLeftBehind},
}

// vacantSession renews this node's DCS session before an election, if less than half of its time is
// left.
func vacantSession(now time.Time, v *state.View) Verdict {
	if !sessionTooOld(now, v) {
		return pass("the session was renewed recently")
	}
	return act("renewing the session before an election", keepSession(now, v))
}

// successorHeadStart is how long other members wait for the one that a leader has handed over to.
const successorHeadStart = time.Second

// vacantHeir gives priority to the member that the last leader chose as its successor: that member
// has all of the leader's WAL.
func vacantHeir(now time.Time, v *state.View) Verdict {
	last, end := v.Vacancy.Last, v.Vacancy.Since.Add(successorHeadStart)
	if last == nil || last.Data.TanistHeir == "" || last.Data.TanistHeir == v.Self.Name || !v.Before(now, end) {
		return pass("the key was not released for another member, or was released a while ago")
	}
	return wait("%s has handed over to %s", last.Name, last.Data.TanistHeir).until(end).yieldingTo(last.Data.TanistHeir)
}

// vacantCandidateNamed lets the candidate of a switchover or failover go first, as long as it
// responds as a standby that is eligible for promotion, and is not waiting for this node.
func vacantCandidateNamed(now time.Time, v *state.View) Verdict {
	f := v.Store.Cluster.Failover
	if f == nil || f.Candidate == "" || f.Candidate == v.Self.Name ||
		!v.RequestDue(now, f) || f.Version == v.FailedRequest {
		return pass("no other candidate is named")
	}
	m := v.Store.Cluster.Member(f.Candidate)
	end := v.Vacancy.Since.Add(v.LongestTTL(now))
	p := v.Peers[f.Candidate]
	asked := hasAnswer(v, f.Candidate, v.Vacancy.Since)
	self, _ := state.LocalPosition(&v.Local)
	switch {
	case m == nil || !v.Before(now, end) || v.Candidate(m, nil).Barred() != "":
		return pass("the named candidate " + f.Candidate + " is not eligible for promotion")
	case f.Leader != "" && v.ElectionCandidate(m, nil).Barred() != "":
		// Its leader died before it was made synchronous.
		return pass("the named candidate " + f.Candidate + " " + v.ElectionCandidate(m, nil).Barred())
	case asked && (!p.Answer.Reachable || !p.Answer.InRecovery):
		return pass("the named candidate " + f.Candidate + " is unreachable or is not a standby")
	case asked && v.Candidate(m, &p.Answer).Barred() != "":
		return pass("the named candidate " + f.Candidate + " " + v.Candidate(m, &p.Answer).Barred())
	case asked && comparePositions(p.Answer.Position, self) < 0 &&
		(f.Leader != "" && !switchesStandbyLeader(v) || awaitsThisNode(now, v, f.Candidate)):
		// Its leader died before the handover. Losing no rows matters more than the request. In a
		// standby cluster it may lag, unless it has missed the handover and waits for us.
		return pass("the named candidate " + f.Candidate + " is behind this node")
	case awaitsThisNode(now, v, f.Candidate) && v.Local.Sent.Before(p.AskedAt):
		return act(f.Candidate+", the named candidate, is waiting for this node: checking whether it is behind",
			state.Observe{})
	case v.Vacancy.Last != nil && v.Vacancy.Last.Data.TanistHeir == f.Candidate &&
		v.Before(now, v.Vacancy.Since.Add(state.MaxPublishDelay)):
		// It has just replied to the last leader, and a poll would only delay it.
	default:
		if polls := askChainOfWaits(now, v, m.Name, v.Vacancy.Since); len(polls) > 0 {
			return act("checking whether the named candidate "+f.Candidate+" is eligible for promotion", polls...)
		}
	}
	return wait("waiting for %s, the named candidate", f.Candidate).until(end).yieldingTo(f.Candidate)
}

// vacantHandedToUs acquires a leader key that the last leader released for this node. That leader
// has stopped and this node has all of its WAL, so no election is needed.
func vacantHandedToUs(now time.Time, v *state.View) Verdict {
	if !isHandoverComplete(now, v) {
		return pass("the key was not released for us")
	}
	return requestKey("the leader has handed over to us", acquireRequest(v))
}

// vacantStoppedFirst applies to asynchronous clusters with an embedded DCS, after this node was
// shut down cleanly while the primary was running. If the embedded etcd lost its quorum through
// that shutdown, the primary accepted more writes and could not publish its position, so the lag of
// this node is unknown. The node waits without a time limit until the last primary reports a
// position within maximum_lag_on_failover, or until an operator names this node in a failover
// (safety 3.11).
func vacantStoppedFirst(now time.Time, v *state.View) Verdict {
	last := lastLeaderName(v)
	switch {
	case !mayHaveMissedWAL(v) || last == "" || last == v.Self.Name:
		return pass("this node was not shut down before the last primary")
	case v.SyncKey().Leader != "" || v.Settings.StandbyCluster:
		return pass("no asynchronous commit is at stake")
	case hasLeftWithPublishedEnd(v, last):
		return pass(last + " has published the end of its WAL, or was removed")
	}
	m, p := v.Store.Cluster.Member(last), v.Peers[last]
	self, _ := state.LocalPosition(&v.Local)
	hasAnswered := m != nil && hasAnswer(v, last, v.Vacancy.Since)
	if hasAnswered && p.Answer.NoData {
		return pass(last + " has lost its data directory, so waiting would save no commit")
	}
	isKnown := hasAnswered && state.HasExactPositionSince(&p, v.Vacancy.Since)
	lag := int64(p.Answer.Position.LSN) - int64(self.LSN)
	if isKnown && (lag <= v.Settings.MaximumLagOnFailover || comparePositions(p.Answer.Position, self) < 0) {
		return pass(last + " has reported its WAL position, and this node is close enough")
	}
	if polls := ask(now, v, m, v.Vacancy.Since, maxAwaitedAge); len(polls) > 0 {
		return act("asking "+last+", the last primary, for its WAL position", polls...)
	}
	why := "this node was shut down while %[1]s was the primary: waiting for %[1]s, which may have accepted more " +
		"commits%[2]s"
	condition := "if " + last + " cannot come back"
	switch {
	case isKnown:
		why = "%[1]s, the last primary, is ahead by more than maximum_lag_on_failover: waiting for it, as it has " +
			"commits that this node is missing%[2]s"
	case hasAnswered && p.Answer.LowerBound:
		condition = "if the replay on " + last + " does not advance"
	}
	return wait(why, last, failoverHint(v, condition, "those commits")).yieldingTo(last)
}

// hasLeftWithPublishedEnd reports whether a former leader could still reach the DCS when it shut
// down, so that /status has the end of its WAL. It is also true for a member that was removed.
func hasLeftWithPublishedEnd(v *state.View, name string) bool {
	d := v.DepartedMember(name)
	return d != nil && (d.Removed || d.Role == dcs.RoleDemoted && d.State == dcs.StateStopped)
}

// vacantNewcomer makes a node that has seen no leader since it started wait for the other members
// to register in the DCS. After a long DCS outage all member keys have expired, and running members
// register again at once. After a shutdown of the whole cluster, the last leader may be the last to
// start: a node that is missing some of its WAL waits up to W for it.
func vacantNewcomer(now time.Time, v *state.View) Verdict {
	if v.Vacancy.LastName != "" {
		return pass("the last leader is known")
	}
	lag, end := lagBehindLastLeader(v), v.Vacancy.Since.Add(announceTimeout(v))
	if lag > 0 {
		end = v.Vacancy.Since.Add(v.LongestTTL(now))
	}
	switch {
	case !v.Before(now, end):
		return pass("we have waited for the others")
	case lag > 0:
		why := fmt.Sprintf("this node has just started, and is %d bytes behind the last leader: waiting for other "+
			"members to register in the DCS", lag)
		return waitAndObserve(now, v, time.Second, why).until(end)
	}
	return wait("this node has just started: waiting for other members to register in the DCS").until(end)
}

// vacantLeftBehind waits for a leader whose agent was stopped before any standby had all of its
// WAL. It will most likely come back, and a promotion here would lose data in a planned operation.
// The wait ends after W, or in synchronous mode when that node's member key disappears. Only then
// are the others polled, so that their answers are recent.
func vacantLeftBehind(now time.Time, v *state.View) Verdict {
	end, last := v.Vacancy.Since.Add(v.LongestTTL(now)), v.Vacancy.LastName
	switch {
	case !v.Vacancy.Ended || last == v.Self.Name || lagBehindLastLeader(v) <= 0:
		return pass("this node is not behind a leader whose agent was stopped")
	case v.Store.Cluster.Member(last) == nil && v.SyncKey().Leader != "" || !v.Before(now, end):
		return pass(last + " has not come back")
	case isBackWithoutPublishedWAL(v, last):
		return pass(last + " is back, and the missing WAL was that of the leader before it")
	}
	why := fmt.Sprintf("%s has shut down with %d bytes of WAL that this node has not received: waiting for it to "+
		"come back",
		last, lagBehindLastLeader(v))
	return waitAndObserve(now, v, time.Second, why).until(end).yieldingTo(last)
}

// isBackWithoutPublishedWAL reports whether the last leader runs again with no more WAL than we
// have, and has led too briefly to replace its predecessor's position in /status. It may let us go
// first, so we must not wait for it (safety 15.1).
func isBackWithoutPublishedWAL(v *state.View, last string) bool {
	m, author := v.Store.Cluster.Member(last), v.Store.Cluster.Status.Leader
	if m == nil || m.Data.State != dcs.StateRunning || m.Data.XLogLocation == 0 || author == "" || author == last {
		return false
	}
	self, _ := state.LocalPosition(&v.Local)
	theirs := postgres.Position{Timeline: postgres.Timeline(m.Data.Timeline), LSN: postgres.LSN(m.Data.XLogLocation)}
	return comparePositions(theirs, self) <= 0
}
