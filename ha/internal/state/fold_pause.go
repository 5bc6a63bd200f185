package state

import (
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// foldPauseRead notes what a read says of maintenance mode. A server that takes writes while
// another member leads does not go on under it, unless it did before: somebody has promoted it
// then.
func foldPauseRead(now time.Time, v *View) {
	p := &v.Pause
	switch {
	case !v.Settings.Paused && !p.Read.IsZero():
		*p = PauseView{Ended: now}
	case v.Settings.Paused && p.Read.IsZero() && !(v.MayWrite() && !v.Leads() && v.OtherLeader() != nil && !v.IsKeyFromEarlierRun()):
		*p = PauseView{Read: now}
	case !p.Since.IsZero() && v.Order == nil && v.IsVacant() && v.inherits():
		v.Order = &Order{What: OrderTransition, Since: now}
	}
}

// inherits reports whether the last leader has handed over to this node.
func (v *View) inherits() bool {
	return v.Vacancy.Last != nil && v.Vacancy.Last.Data.TanistHeir == v.Self.Name
}

// foldPause puts maintenance mode in force. Where a server may write, the member key says so first:
// a fence is dismissed only then, and whoever ends the mode can see who has to hear of it. An agent
// that starts without the store goes by what was read last.
func foldPause(now time.Time, v *View) {
	p, s := &v.Pause, &v.Store
	if !s.Known && v.Settings.Paused && p.Read.IsZero() {
		p.Read, p.Since = now, now
	}
	told := s.Member.Pause && !s.MemberAt.IsZero() && v.IsLaneFree(LaneStore)
	if p.Read.IsZero() || !p.Since.IsZero() || v.MayWrite() && !told {
		return
	}
	p.Since = now
	if v.Order == nil && changesOver(v) {
		v.Order = &Order{What: OrderTransition, Since: now}
	}
}

// changesOver reports whether this node is on the way from one role to another, or its server is to
// be started. That is brought to its end: nobody else would do it in maintenance mode.
func changesOver(v *View) bool {
	t := v.Task
	switch {
	case v.Handover != nil || v.HoldsKey() && !v.IsPrimary() && !v.IsStandbyLeader() || v.IsVacant() && v.inherits():
		return true
	case t == nil:
		return v.HasData() && !v.IsRunning()
	case TouchesOnlyConnections(t.Task.Kind):
		return false
	}
	return t.Task.Kind != postgres.TaskCheckpoint && t.Task.Kind != postgres.TaskLineage && t.Task.Kind != postgres.TaskFollow
}
