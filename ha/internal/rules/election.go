package rules

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/ha/nodeapi"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/postgres"
)

// race summarizes the peers' replies in an election, at one moment.
type race struct {
	self          postgres.Position // our own position
	polls         []state.Action    // polls to begin
	pending       string            // a member whose reply is awaited
	writable      string            // a member that replies as writable
	promised      string            // a member that replies that failsafe mode is active
	ahead         string            // a member that may lead and has more WAL
	aheadPosition postgres.Position // the position of ahead
	aheadEnd      time.Time         // the end of the wait for ahead; zero if it has none
	tied          string            // a member that may lead, and goes first at equal WAL
	tiedPriority  int               // the failover_priority of tied
	tiedSite      string            // the site of tied
	tiedEnd       time.Time         // the end of the wait for tied
	lastPollAt    time.Time         // when the newest reply that counts was requested
	repolls       []state.Action    // repeated polls of unreachable or undecided members

	undecided    string    // a member that may lead, and may have more WAL than it reports
	undecidedEnd time.Time // the end of the wait for undecided
}

// absentMemberTimeout is how long to wait for the reply of a member whose key has expired. A
// leader's authority ended with that key, and a live standby comes back by itself.
const absentMemberTimeout = 300 * time.Millisecond

// assessRace compares the members' positions with ours, and lists the polls that are still needed.
// Only replies that were requested at or after since count.
func assessRace(now time.Time, v *state.View, since time.Time) (r race) {
	r.self, _ = state.LocalPosition(&v.Local)
	c := &v.Store.Cluster
	for i := range c.Members {
		if m := &c.Members[i]; m.Name != v.Self.Name && m.Data.APIURL != "" {
			assessMember(now, v, &r, since, m, time.Time{})
		}
	}
	// Members whose keys have expired, as all do in a long outage of the store.
	for i := range v.Vacancy.Known {
		m := &v.Vacancy.Known[i]
		if m.Name != v.Self.Name && m.Data.APIURL != "" && c.Member(m.Name) == nil {
			assessMember(now, v, &r, since, m, absentMemberDeadline(now, v, m.Name))
		}
	}
	for _, m := range onlyInFailsafe(v) {
		assessMember(now, v, &r, since, &m, absentMemberDeadline(now, v, m.Name))
	}
	return r
}

// onlyInFailsafe lists the members that this node knows only from /failsafe: their keys had expired
// before this agent started, or are not written yet. Such a member may have a vote that this node
// needs, or WAL that no other member has.
func onlyInFailsafe(v *state.View) (members []dcs.Member) {
	all := v.Store.Cluster.Failsafe
	for _, name := range slices.Sorted(maps.Keys(all)) {
		known := slices.ContainsFunc(v.Vacancy.Known, func(m dcs.Member) bool { return m.Name == name })
		if name != v.Self.Name && !known && v.Store.Cluster.Member(name) == nil {
			members = append(members, failsafePeer(v, name, all[name]))
		}
	}
	return members
}

// absentMemberDeadline is when the wait for an absent member's reply ends. It is zero, for no
// deadline, if the member has replied since the vacancy began and so is alive.
func absentMemberDeadline(now time.Time, v *state.View, name string) time.Time {
	p := v.Peers[name]
	switch {
	case p.Answer.Reachable && !p.AskedAt.Before(v.Vacancy.Since):
		return time.Time{}
	case p.Asking != 0:
		return p.Sent.Add(absentMemberTimeout)
	}
	return now.Add(absentMemberTimeout)
}

// assessMember adds one member's reply to r. A deadline other than zero ends the wait for the
// reply.
func assessMember(now time.Time, v *state.View, r *race, since time.Time, m *dcs.Member, deadline time.Time) {
	p := v.Peers[m.Name]
	age := maxReplyAge
	if !p.Answer.Reachable {
		age = state.UnreachableAnswerMaxAge
	}
	if !hasFreshAnswer(now, v, m.Name, since, age) {
		r.polls = append(r.polls, ask(now, v, m, since, age)...)
		if deadline.IsZero() || v.Before(now, deadline) {
			r.pending = m.Name
		}
		return
	}
	if p.AskedAt.After(r.lastPollAt) {
		r.lastPollAt = p.AskedAt
	}
	a := p.Answer
	if !a.Reachable {
		r.repolls = append(r.repolls, ask(now, v, m, since, maxReplyAge)...)
		return
	}
	if a.Writable {
		r.writable = m.Name
	}
	if a.FailsafeActive {
		r.promised = m.Name
	}
	order := comparePositions(a.Position, r.self)
	if a.Unfit != "" && order > 0 && awaitsMemberWithDiskProblem(now, v) {
		a.Unfit = ""
	}
	barred := whyMemberBarred(now, v, m, &a) != ""
	if !state.HasExactPositionSince(&p, since) {
		assessUndecidedMember(now, v, r, m, barred)
	}
	if !barred && a.Position.LSN != 0 && order >= 0 && !lagsOnAbandonedTimeline(v, a.Position) {
		assessRival(now, v, r, m)
	}
}

// assessRival adds a member to r that may lead, and has at least as much WAL as we do.
func assessRival(now time.Time, v *state.View, r *race, m *dcs.Member) {
	theirs := v.Peers[m.Name].Answer.Position
	isAhead := comparePositions(theirs, r.self) > 0
	isPreferred := v.ComparePreference(m) > 0 && (m.Name != v.Vacancy.LastName || yieldsToLastLeader(now, v))
	if !isAhead && !isPreferred {
		return
	}
	switch end := precedenceEnd(now, v, m.Name, r.self); {
	case !end.IsZero() && !v.Before(now, end):
	case isAhead && r.ahead != "" && end.Equal(r.aheadEnd) && comparePositions(theirs, r.aheadPosition) < 0:
		// The furthest member is the one that has to learn that we wait for it.
	case isAhead && (r.ahead == "" || endsNoEarlier(end, r.aheadEnd)):
		r.ahead, r.aheadPosition, r.aheadEnd = m.Name, theirs, end
	case !isAhead && (r.tied == "" || endsNoEarlier(end, r.tiedEnd)):
		r.tied, r.tiedPriority, r.tiedSite, r.tiedEnd = m.Name, state.FailoverPriority(m), m.Data.Site, end
	}
}

// yieldsToLastLeader reports whether the last leader wins a tie. Its site and its priority do not
// count, as it may have stepped down. But after an outage of the DCS it is better than a node that
// is less fit.
func yieldsToLastLeader(now time.Time, v *state.View) bool {
	last := v.Vacancy.LastName
	return v.WhyLessFitThan(last) != "" && !v.Vacancy.Internal.HandedOver && !awaitsThisNode(now, v, last)
}

// diskProblemWaitEnd is until when members whose disks accept no writes leave the leader key to
// others.
func diskProblemWaitEnd(now time.Time, v *state.View) time.Time {
	return electionSince(v).Add(v.LongestTTL(now))
}

// awaitsMemberWithDiskProblem reports whether such a member still counts if it has more WAL. Its
// disk may have space again soon, and without it rows are lost. If our own disk has a problem too,
// the member counts for as long as it is there.
func awaitsMemberWithDiskProblem(now time.Time, v *state.View) bool {
	return !isFailoverCandidate(now, v) && (diskProblem(v) != "" || v.Before(now, diskProblemWaitEnd(now, v)))
}

// waitFor waits while a better candidate exists. Meanwhile it polls the unreachable members again:
// one that has come back may also be ahead when the better candidate leaves.
func (r *race) waitFor(format string, args ...any) Verdict {
	if len(r.repolls) > 0 {
		return act(fmt.Sprintf(format, args...), r.repolls...)
	}
	return wait(format, args...)
}

// A member whose server is starting has no WAL position, and one that was restarted may report less
// than it has. Neither counts as a vote, and an election waits a while for them (safety 3.2).

// mayReportPositionSoon reports whether the member's server may be on its way to an exact WAL
// position.
func mayReportPositionSoon(a *state.PeerAnswer) bool {
	return !a.NoData && (a.State == dcs.StateStarting || a.State == dcs.StateRestarting || a.LowerBound || a.Unverified)
}

// mayLackWAL reports whether there is reason to think that others have WAL which this node lacks. A
// leader in failsafe mode writes without publishing its position.
func mayLackWAL(v *state.View) bool {
	return lagBehindLastLeader(v) > 0 || isUnlisted(v.Store.Cluster.Failsafe, v.Self.Name)
}

// exactPositionDeadline is when an election stops waiting for the exact position of a member. It is
// zero if the election does not wait for it.
func exactPositionDeadline(now time.Time, v *state.View, name string) time.Time {
	p := v.Peers[name]
	a, since, last := &p.Answer, p.Undecided, v.Vacancy.LastName
	if since.Before(electionSince(v)) || a.GaveUp != "" && a.State == dcs.StateStopped {
		since = electionSince(v)
	}
	since = latest(since, endOfLongOutage(v)) // without the DCS, its agent could not start it
	catchingUp := mayReportPositionSoon(a)
	switch {
	case a.NoData, a.State == dcs.StateCreating, a.State == dcs.StateStartFailed:
		return time.Time{}
	case a.State == dcs.StateCrashed && name == last: // a crashed standby is about to be started
		return time.Time{}
	case name == last && a.GaveUp != "" && !mayLackWAL(v): // it stepped down in favor of others
		return time.Time{}
	case catchingUp && mayLackWAL(v) && (last == "" || last == name) && a.GaveUpKind != nodeapi.GaveUpStartTimeout:
		return since.Add(max(v.LongestTTL(now), v.Settings.PrimaryStartTimeout))
	case catchingUp || mayLackWAL(v) || isGoingToStart(v, name):
		return since.Add(v.LongestTTL(now))
	}
	return since.Add(state.StoppedServerGrace)
}

// isGoingToStart reports whether the agent of a member is about to start its server again. Patroni
// does not say when it is shutting down for good, or stays out of the election as the last leader.
func isGoingToStart(v *state.View, name string) bool {
	a, m := v.Peers[name].Answer, v.Store.Cluster.Member(name)
	if name == v.Vacancy.LastName {
		m = v.Vacancy.Last
	}
	if a.NoStore {
		return false
	}
	if m != nil && m.Data.Tanist == "" {
		return a.State == dcs.StateStopped && name != v.Vacancy.LastName
	}
	return a.State == dcs.StateStopped || a.State == dcs.StateStopping
}

// assessUndecidedMember handles a member without an exact position. The election does not wait for
// a member that may not lead, but still polls it again, because its vote may be needed.
func assessUndecidedMember(now time.Time, v *state.View, r *race, m *dcs.Member, barred bool) {
	end := exactPositionDeadline(now, v, m.Name)
	if !v.Before(now, end) {
		return
	}
	r.repolls = append(r.repolls, ask(now, v, m, time.Time{}, state.UndecidedPollInterval)...)
	if !barred && end.After(r.undecidedEnd) {
		r.undecided, r.undecidedEnd = m.Name, end
	}
}

// After a synchronous leader, a standby may lead only if the replies of the others prove that it
// lacks no acknowledged commit. Each reply is a vote (package synchronous).

// electionVotes are the exact positions that members have reported since noCommitsSince.
func electionVotes(now time.Time, v *state.View, self postgres.Position) []synchronous.Answer {
	var votes []synchronous.Answer
	quiet := noCommitsSince(now, v)
	for name, p := range v.Peers {
		if a := &p.Answer; state.HasExactPositionSince(&p, quiet) && a.Position.Timeline != 0 &&
			!p.AskedAt.Before(quiet) && v.Before(now, p.At.Add(maxReplyAge)) {
			ahead := comparePositions(a.Position, self) > 0
			// vacant.behind has already waited for it, for as long as it may lead.
			never := a.Tags.NoFailover || addsNoAcknowledgedCommit(v, name, self)
			votes = append(votes, synchronous.Answer{Name: name, Ahead: ahead, Never: never})
		}
	}
	return votes
}

// pendingVoter is a member whose vote this node may get soon: its server starts, or replays its own
// WAL.
func pendingVoter(v *state.View, key synchronous.Key) string {
	all := key.Voters.With(key.Leader)
	for _, name := range all.Without(v.Self.Name) {
		if p := v.Peers[name]; all.Has(v.Self.Name) && mayReportPositionSoon(&p.Answer) && !p.Undecided.IsZero() {
			return name
		}
	}
	return ""
}
