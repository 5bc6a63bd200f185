package state

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/postgres"
)

// foldPauseRead records what a read shows of maintenance mode. A server that takes writes while
// another member leads does not enter the mode. If it was already in the mode it stays there: an
// operator has promoted it.
func foldPauseRead(now time.Time, v *View) {
	p := &v.Pause
	switch {
	case !v.Settings.Paused && !p.Read.IsZero():
		*p = PauseView{Ended: now, Internal: p.Internal}
	case v.Settings.Paused && p.Read.IsZero() && !writesUnderOtherLeader(v):
		*p = PauseView{Read: now, Internal: p.Internal}
	case !p.Since.IsZero() && v.Order == nil && v.IsVacant() && v.isNamedSuccessor():
		v.Order = &Order{What: OrderTransition, Since: now}
	}
}

// lastPausedLeader reports whether the last read shows maintenance mode, in which a leader has no
// guard, and names the member that led last if that is known. Whatever has become of that member,
// a successor may follow while we are cut off.
func lastPausedLeader(v *View) (name string, isPaused bool) {
	switch {
	case v.HasLostPause():
		return v.Pause.Internal.Lost.Leader, true
	case v.Pause.Read.IsZero() || v.Settings.StandbyCluster:
		return "", false
	case v.Vacancy.Unseen:
		return "", true
	}
	return v.Vacancy.LastName, true
}

// noteLostPause records that the store was wiped or restored in maintenance mode. leader and before
// are from the previous read. Its roster also has the members that were absent then.
func noteLostPause(now time.Time, v *View, leader string, before *dcs.Cluster) {
	members := before.AllMembers()
	for _, m := range v.Internal.LostRoster { // of an earlier loss, with no leader since
		if !slices.ContainsFunc(members, func(e dcs.RosterEntry) bool { return e.Name == m.Name }) {
			members = append(members, m)
		}
	}
	v.Internal.LostRoster = members
	v.Pause.Internal.Lost = LostPause{Leader: leader, Read: v.Store.Cluster.Version, Since: now}
}

// foldLostPause forgets a lost pause when the store has had a leader again.
func foldLostPause(now time.Time, v *View) {
	if lost := &v.Pause.Internal.Lost; v.HasLostPause() && v.hasLeaderSince(now, lost.Read, lost.Since) {
		*lost, v.Internal.LostRoster = LostPause{}, nil
	}
}

// writesUnderOtherLeader reports whether our server may take writes while another member leads.
func writesUnderOtherLeader(v *View) bool {
	return v.MayWrite() && !v.Leads() && v.OtherLeader() != nil && !v.IsKeyFromEarlierRun()
}

// isNamedSuccessor reports whether the last leader has handed over to this node.
func (v *View) isNamedSuccessor() bool {
	return v.Vacancy.Last != nil && v.Vacancy.Last.Data.TanistHeir == v.Self.Name
}

// foldPause puts maintenance mode in force. If the server may write, the member key announces the
// mode first. Only then is the fence disarmed, so an operator who ends the mode can see which
// members must learn of it. An agent that starts without the store uses what it read last.
func foldPause(now time.Time, v *View) {
	p, s := &v.Pause, &v.Store
	if !s.Known && v.Settings.Paused && p.Read.IsZero() {
		p.Read, p.Since = now, now
	}
	isPublished := s.Member.Pause && !s.MemberAt.IsZero() && v.IsLaneFree(LaneStore)
	if p.Read.IsZero() || !p.Since.IsZero() || v.MayWrite() && !isPublished {
		return
	}
	p.Since = now
	if v.Order == nil && isInTransition(v) {
		v.Order = &Order{What: OrderTransition, Since: now}
	}
}

// isInTransition reports whether this node is changing its role, or its server must be started.
// That work is completed, as nothing else would do it in maintenance mode.
func isInTransition(v *View) bool {
	t := v.Task
	switch {
	case v.Handover != nil,
		v.HoldsKey() && !v.IsPrimary() && !v.IsStandbyLeader(),
		v.IsVacant() && v.isNamedSuccessor():
		return true
	case t == nil:
		return v.HasData() && !v.IsRunning() && !slices.Contains(v.Settings.PausedMembers, v.Self.Name)
	case LeavesServerAlone(t.Task.Kind):
		return false
	}
	kind := t.Task.Kind
	return kind != postgres.TaskLineage && kind != postgres.TaskFollow
}
