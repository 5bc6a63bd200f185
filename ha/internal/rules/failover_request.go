package rules

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
)

// A manual failover is an operator's judgment of one situation. This file says how long it applies,
// and when it is refused (safety 3.12, 3.13).

// isFailoverCandidate reports whether an operator's request to fail over to this node is in force.
func isFailoverCandidate(now time.Time, v *state.View) bool {
	return isRequestedCandidate(now, v) && v.Store.Cluster.Failover.Leader == "" && whyFailoverIsOver(now, v) == ""
}

// whyFailoverIsOver is empty while the request in /failover may waive checks. The operator has
// judged one situation: the vacancy at that time, or the one after the leader at that time. The
// versions of the keys show whether that has passed, whichever program wrote the request.
func whyFailoverIsOver(now time.Time, v *state.View) string {
	const lifetime = 10 // in W; a candidate that needs longer to start has to be named again
	c := &v.Store.Cluster
	switch f := c.Failover; {
	case !v.RequestDue(now, f) || f.Leader != "":
	case max(c.Reserved.Version, c.HistoryVersion) > f.Version && v.IsVacant() &&
		(v.Vacancy.LastName != f.Candidate || v.Vacancy.Unseen): // the candidate may try again
		return "there has been a new leader since it was requested"
	case !v.Before(now, v.RequestSeen.Add(lifetime*v.LongestTTL(now))):
		return "it was not carried out within ten times ttl"
	case f.AssumeStopped != "":
		return cmp.Or(whyAssumptionIsVoid(v), whyMembersDiffer(v))
	default:
		return whyMembersDiffer(v)
	}
	return ""
}

// whyMembersDiffer names a member with data that has registered since a failover was requested in
// this vacancy. The operator gave up its commits because it was gone.
func whyMembersDiffer(v *state.View) string {
	c := &v.Store.Cluster
	if !v.IsVacant() || v.RequestSeen.Before(v.Vacancy.Since) {
		return ""
	}
	for _, m := range c.Members {
		if m.Name != c.Failover.Candidate && m.Meta.Created > c.Failover.Version &&
			m.Data.Role != dcs.RoleUninitialized {
			return m.Name + " has come back since it was requested, and may have more commits"
		}
	}
	return ""
}

// whyAssumptionIsVoid is empty while nothing contradicts --assume-stopped. A member that was down
// during a vacancy needs the leader key to accept writes again, so the assumption stays true for
// the rest of that vacancy. A member that comes back may have commits that the operator gave up.
func whyAssumptionIsVoid(v *state.View) string {
	c := &v.Store.Cluster
	f := c.Failover
	switch {
	case !v.IsVacant(), v.RequestSeen.Before(v.Vacancy.Since) && f.Candidate == v.Self.Name,
		max(c.Reserved.Version, c.HistoryVersion, c.FailsafeVersion) > f.AssumedAt:
		return "--assume-stopped applies to one election, and there has been a leader since"
	case v.StoreChanged() && !v.RequestSeen.After(v.Changed.Since):
		return "--assume-stopped applies to one election, and the request may come from a backup of the DCS"
	}
	for _, name := range assumedStopped(v) {
		m := c.Member(name)
		if name == v.Self.Name || m != nil && m.Meta.Version > f.Version ||
			!v.Peers[name].Internal.Reached.Before(v.RequestSeen) {
			return name + " was assumed to be stopped, but its agent is running"
		}
	}
	return ""
}

// assumedStopped lists the members that the request in /failover asserts to be down.
func assumedStopped(v *state.View) []string {
	if f := v.Store.Cluster.Failover; f != nil && f.AssumeStopped != "" {
		return strings.Split(f.AssumeStopped, ",")
	}
	return nil
}

// isAssumedStopped reports whether an operator's word stands in for the denial of a member. This
// node must have tried to reach the member since then.
func isAssumedStopped(now time.Time, v *state.View, name string) bool {
	return slices.Contains(assumedStopped(v), name) && isFailoverCandidate(now, v) &&
		hasAnswer(v, name, v.RequestSeen) && !v.Peers[name].Answer.Reachable
}

// refuseFailover clears the request in /failover. Its sender gets the text.
func refuseFailover(v *state.View, why string) Verdict {
	f := v.Store.Cluster.Failover
	return act("the failover is refused: "+why, state.ClearFailover{Version: f.Version, Why: why})
}

// refusingChecks wait without a time limit, and no failover lifts them.
var refusingChecks = vacantIDs("restored not-allowed watchdog primary-alive timeline")

// refuseInsteadOfWaiting turns the wait of such a check into the refusal of a failover to this
// node. The request would otherwise fire when the obstacle goes, long after its command has failed.
// The facts must have had the time to be read again, and a server the time to start.
func refuseInsteadOfWaiting(now time.Time, v *state.View, id state.RuleID, d Verdict) Verdict {
	if !d.matched || len(d.Do) > 0 || !slices.Contains(refusingChecks, id) || !isFailoverCandidate(now, v) {
		return d
	}
	isStarting := v.IsRunning() && v.Local.Obs.SQL == nil
	if isStarting || v.Before(now, latest(v.RequestSeen, v.Vacancy.Since).Add(maxReplyAge)) {
		return d
	}
	return refuseFailover(v, d.Text)
}

func vacantIDs(names string) (ids []state.RuleID) {
	for name := range strings.FieldsSeq(names) {
		ids = append(ids, state.RuleID("vacant."+name))
	}
	return ids
}
