package ha

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/rules"
	"github.com/tanist-ha/tanist/ha/internal/state"
)

// The view knows only the last holder of the leader key. That member may have released the key
// without being promoted, as after a failed pre_promote. So the machine also remembers the first
// vacancy of an outage, as the event that a promotion at its end would have recorded. No decision
// depends on it, only the event that the next primary does record.

// noteOutage is called before each event is folded.
func (m *Machine) noteOutage(now time.Time) {
	switch v := &m.view; {
	case v.Settings.StandbyCluster, isServedByOther(v):
		m.outage = dcs.Event{}
	case v.IsVacant() && !isLaterVacancy(&m.outage, v):
		m.scratchView = m.view
		s := rules.NewSuccession(now, &m.scratchView, "")
		m.outage = dcs.Event{At: now, Former: s.Former, Cause: s.Cause, Vacant: s.Vacant, Estimated: s.Estimated}
		if !s.OutageStart.IsZero() { // 0 would mean unknown, and the other machine's clock may be ahead
			m.outage.Unwritable = max(now.Sub(s.OutageStart), s.Vacant, 1)
		}
	}
}

// isServedByOther reports whether another member leads, and runs as primary.
func isServedByOther(v *state.View) bool {
	leader := v.OtherLeader()
	if leader == nil {
		return false
	}
	m := v.Store.Cluster.Member(leader.Name)
	return m != nil && m.Data.State == dcs.StateRunning && m.Data.Role == dcs.RolePrimary
}

// isLaterVacancy reports whether the vacancy in v has followed first, with no primary in between.
func isLaterVacancy(first *dcs.Event, v *state.View) bool {
	events := v.Store.Cluster.Events
	hasHadPrimary := v.WroteUntil.After(first.At) || len(events) > 0 && events[len(events)-1].At.After(first.At)
	return !first.At.IsZero() && v.Vacancy.Since.After(first.At) && !rules.MayHaveMissedLeader(v) && !hasHadPrimary
}

// sinceOutage makes the event of our change of leader begin where the outage began.
func (m *Machine) sinceOutage(e dcs.Event) dcs.Event {
	first, asked := &m.outage, m.view.Succession.Asked
	if vacantSince := asked.Add(-e.Vacant); first.At.IsZero() || !vacantSince.After(first.At) {
		return e
	}
	e.Former, e.Cause = first.Former, first.Cause+"; then "+e.Cause
	e.Vacant = first.Vacant + asked.Sub(first.At)
	e.Unwritable, e.Estimated = 0, first.Estimated
	if first.Unwritable > 0 {
		e.Unwritable = first.Unwritable + e.At.Sub(first.At)
	}
	return e
}
