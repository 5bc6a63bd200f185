package rules

import (
	"time"

	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// A member goes first in an election if it has more WAL, or as much and a higher priority. It may
// answer and yet never take the leader key, as when it is cut off from the store. This file says
// how long the others wait for it. That depends on what is lost without it (safety 3.2).

// precedenceEnd is when this node stops waiting for a member that goes first. It is zero if the
// wait has no limit.
func precedenceEnd(now time.Time, v *state.View, name string, self postgres.Position) time.Time {
	theirs, since := v.Peers[name].Answer.Position, precedenceStart(v, name)
	isCutOff := v.Store.Cluster.Member(name) == nil
	isDispensable := addsNoAcknowledgedCommit(v, name, self)
	isTooFarAhead := int64(theirs.LSN)-int64(self.LSN) > v.Settings.MaximumLagOnFailover
	switch {
	case isDispensable && isCutOff:
		return since.Add(announceTimeout(v))
	case isDispensable: // it may itself wait for W, as after the start of its agent
		return since.Add(2 * v.LongestTTL(now))
	case !isCutOff:
		return time.Time{}
	case name == lastLeaderName(v) || v.Settings.StandbyCluster:
		return since.Add(v.LongestTTL(now))
	case v.SyncKey().Leader != "" || isTooFarAhead:
		return time.Time{}
	}
	return since.Add(v.LongestTTL(now))
}

// precedenceStart is when a member could first have taken the leader key, as far as we know. After
// a long outage of the store, the members write their keys again one by one.
func precedenceStart(v *state.View, name string) time.Time {
	start := latest(electionSince(v), endOfLongOutage(v))
	if name != v.Vacancy.LastName {
		start = latest(start, v.Peers[name].Internal.Answering)
	}
	return start
}

// endOfLongOutage is when the DCS came back, or zero if its last outage was brief.
func endOfLongOutage(v *state.View) time.Time {
	if o := v.Store.Outage; o.To.Sub(o.From) > v.Settings.TTL/2 {
		return o.To
	}
	return time.Time{}
}

// addsNoAcknowledgedCommit reports whether an election loses no acknowledged commit without the WAL
// that a member has reported. A voter proves that by its votes. A standby on a newer timeline, or
// ahead of the leader in /sync, shows that /sync is older than the data.
func addsNoAcknowledgedCommit(v *state.View, name string, self postgres.Position) bool {
	theirs, key := v.Peers[name].Answer.Position, v.SyncKey()
	return comparePositions(theirs, self) <= 0 ||
		key.Voters.Has(v.Self.Name) && (name == key.Leader || state.SameTimeline(theirs.Timeline, self.Timeline))
}

// endsNoEarlier compares the ends of two waits, where zero means never.
func endsNoEarlier(a, b time.Time) bool { return a.IsZero() || !b.IsZero() && !a.Before(b) }
