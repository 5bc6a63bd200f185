package rules

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/ha/nodeapi"
	"github.com/tanist-ha/tanist/postgres"
)

// NewSuccession describes the change of leader at the moment when this node requests the leader
// key.
func NewSuccession(now time.Time, v *state.View, rule state.RuleID) state.Succession {
	s := state.Succession{Rule: rule, Former: v.Vacancy.LastName, Asked: now}
	if s.Former == "" && v.Settings.Paused && IsAcceptingWrites(v) { // as after a move to another DCS
		s.Cause, s.Internal.WasPrimary = "its server was already the primary, in maintenance mode", true
		return s
	}
	s.Cause, s.Silent = WhyVacant(now, v)
	s.Internal.HasAllCommits, s.Internal.Lost = HasAllCommits(now, v), lostLeader(v)
	s.Internal.IsHeir, s.Internal.NoHandover = isHeir(now, v), lacksHandover(v)
	s.OutageStart, s.Estimated = outageStart(v, s.Silent)
	s.LeftBehind = bytesLeftBehind(v)
	if !v.Vacancy.Since.IsZero() {
		s.Vacant = now.Sub(v.Vacancy.Since)
	}
	return s
}

// ReturnOfLeader describes a promotion for which this node has not had to acquire the leader key.
// An etcd that regains its majority renews all leases, so a key can outlast a demotion. Nothing is
// recorded unless this agent has seen its own server accept the last writes.
func ReturnOfLeader(now time.Time, v *state.View, rule state.RuleID) state.Succession {
	s := v.Succession
	if v.WroteUntil.IsZero() {
		return s
	}
	s.Rule, s.Former, s.Asked = rule, v.Self.Name, now
	s.OutageStart, s.Vacant = v.WroteUntil, now.Sub(v.WroteUntil)
	s.Cause = v.Self.Name + " kept the leader key while its server was restarted as a standby"
	if v.GaveUp != "" {
		s.Cause += ": " + v.GaveUp
	}
	return s
}

// bytesLeftBehind is how much of the last leader's WAL this node is known to lack.
func bytesLeftBehind(v *state.View) int64 {
	if sql := v.Local.Obs.SQL; sql == nil || sql.LowerBound || v.SystemID() == "" {
		return 0
	}
	return max(lagBehindLastLeader(v), 0)
}

// lacksHandover reports whether the last leader is known not to have handed over to this node with
// all its WAL. Patroni, the first release and a standby leader leave no record of a handover.
func lacksHandover(v *state.View) bool {
	m := v.Vacancy.Last
	switch {
	case m == nil || m.Data.TanistFormat == 0 || v.Settings.StandbyCluster || v.Vacancy.Unseen:
		return false
	case m.Name == v.Self.Name || m.Data.TanistHeir == v.Self.Name || hasWALOfRenewedProof(v):
		return false
	case v.Vacancy.Internal.HandedOver || v.DepartedMember(m.Name) != nil || hasReleasedOnRequest(v, m):
		return bytesLeftBehind(v) > 0
	}
	return true
}

// hasReleasedOnRequest reports whether the last leader m has completed a switchover. Its key names
// the heir only for a moment, which a slow reader misses. The cause stays, but may be from an
// earlier time as the leader. Both times are by m's clock.
func hasReleasedOnRequest(v *state.View, m *dcs.Member) bool {
	events, until := v.Store.Cluster.Events, int64(m.Data.TanistWroteUntil)
	if n := len(events); n > 0 && events[n-1].Leader == m.Name && until != 0 && until < events[n-1].At.UnixMilli() {
		return false
	}
	return state.ReleasedForSwitchover(&m.Data)
}

// lostLeader names our predecessor, unless it has stopped in order, and so sees to its own WAL.
func lostLeader(v *state.View) string {
	last := v.Vacancy.LastName
	if events := v.Store.Cluster.Events; last == "" && len(events) > 0 { // it was gone before we started
		last = events[len(events)-1].Leader
	}
	hasStopped := v.Vacancy.Internal.HandedOver || v.Vacancy.Ended || v.DepartedMember(last) != nil
	if hasStopped || last == v.Self.Name || v.Settings.StandbyCluster {
		return ""
	}
	return last
}

// WhyVacant says why there is no leader, as far as known. silent is true if the last leader gave no
// reason.
func WhyVacant(now time.Time, v *state.View) (why string, silent bool) {
	last, m, f := v.Vacancy.LastName, v.Vacancy.Last, v.Store.Cluster.Failover
	switch {
	case v.SystemID() == "" || last == "" && len(v.Store.Cluster.History) == 0 && v.Initialize.Mine != nil:
		return "the cluster was bootstrapped", false
	case v.CurrentUpgrade() != nil && !v.Store.Cluster.LedSinceUpgrade():
		return upgradeCause(v), false
	case v.CurrentRestore() != nil && !v.Store.Cluster.LedSinceRestore():
		return restoreCause(v.CurrentRestore()), false
	case last == "":
		return "there was no leader when this node started", false
	case v.RequestDue(now, f) && f.Leader != "" && !lacksHandover(v):
		return "a switchover from " + f.Leader + " was requested", false
	case v.RequestDue(now, f) && f.Leader == "":
		return "a failover to " + f.Candidate + " was requested", false
	case m != nil && m.Data.TanistCause != "":
		return last + " released the leader key: " + m.Data.TanistCause, false
	case v.DepartedMember(last) != nil:
		return last + " released the leader key: its agent was stopped", false
	case VacantAfterStoreOutage(v):
		outage := v.Store.Outage.To.Sub(v.Store.Outage.From).Round(time.Second)
		return fmt.Sprintf("DCS was not accessible for %v, and the leader key of %s has expired", outage, last), false
	case last == v.Self.Name:
		return "the leader key was lost, and is ours again", false
	}
	return last + " let its leader key expire", true
}

// WhyReleased says why this node releases the leader key: the cause of the hand-over, or else the
// text of its last step.
func WhyReleased(v *state.View, step string) (string, nodeapi.GaveUpKind) {
	h, problem := v.Handover, cmp.Or(v.Local.StartProblem, v.Local.Obs.Problem)
	switch {
	case h != nil && h.Why == state.WhyShutdown, !v.Shutdown.IsZero():
		return "its agent was stopped", nodeapi.GaveUpOther
	case h != nil && h.Why == state.WhySwitchover && h.Ailment != "":
		return h.Ailment, nodeapi.GaveUpOther
	case h != nil && h.Why == state.WhySwitchover: // 0.6.0 reads the first three words
		return "a switchover was requested", nodeapi.GaveUpSwitchover
	case problem != "" && !strings.Contains(step, problem):
		step += ": " + problem
	}
	if v.Local.Internal.StartFault == state.StartOverdue {
		return step, nodeapi.GaveUpStartTimeout
	}
	return step, nodeapi.GaveUpOther
}

// leaderChangeEvent is what this node records in the store once its server accepts writes.
func leaderChangeEvent(now time.Time, v *state.View) dcs.Event {
	s, sql := &v.Succession, v.Local.Obs.SQL
	cause := s.Cause
	if s.Silent && hasAnswer(v, s.Former, s.Asked.Add(-s.Vacant)) {
		a := v.Peers[s.Former].Answer
		a.Says = cmp.Or(a.GaveUp, a.Says) // it may do something else by now
		cause += ": " + a.Account()
	}
	if s.LeftBehind > 0 {
		cause += fmt.Sprintf("; at least %d bytes of WAL were left behind", s.LeftBehind)
	}
	if s.Internal.WasPrimary { // the event is written only after maintenance mode
		now = s.Asked
	}
	// Date the event by the promotion or start: the former leader's reply may have come later.
	for _, kind := range []postgres.TaskKind{postgres.TaskPromote, postgres.TaskStart} {
		if l := v.LastResult(kind); l != nil && l.At.After(s.Asked) {
			now = l.At
		}
	}
	return dcs.Event{
		At:       now.UTC().Truncate(time.Millisecond),
		Leader:   v.Self.Name,
		Former:   s.Former,
		Timeline: uint32(sql.Timeline),
		Cause:    cause,
		Rule:     string(s.Rule),
		Vacant:   s.Vacant,
		Promoted: now.Sub(s.Asked),

		Unwritable: outageLength(s, now),
		Estimated:  s.Estimated,
		NoHandover: s.Internal.NoHandover,
	}
}
