package ha

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/postgres"
)

// While the leader changes, clients wait. Each write of a member key in that time delays the next step, as requests to the store go one at
// a time, and makes all members read the store. So passing states are published only if they last.

// hurry is how long a step of a change of leader may hold the member key back.
const hurry = 5 * retry

// hurries reports whether this node has just begun such a step. The release and the acquire write the member key themselves.
func (v *View) hurries(now time.Time) bool {
	t := v.Task
	switch h := v.Handover; {
	case h != nil && !h.Released && h.End != 0:
		return v.before(now, h.EndAt.Add(hurry))
	case h != nil && !h.Released:
		return t != nil && t.Phase == postgres.PhaseSignalled && v.before(now, t.PhaseAt.Add(hurry))
	case v.holds():
		promotes := t == nil && v.standby() && !v.observedBeforeTask() || t != nil && t.Task.Kind == postgres.TaskPromote
		return promotes && v.Store.Member.Role == dcs.RolePromoted && v.before(now, v.Lease.Since.Add(hurry))
	case t == nil && v.standby():
		return !v.Local.Awaited.IsZero() && v.before(now, v.Local.Awaited.Add(hurry))
	}
	return v.awaitsHeir(now)
}

// awaitsHeir reports whether our member key has just named a successor, which does not run as primary yet. The successor needs no
// election as long as that member key stands.
func (v *View) awaitsHeir(now time.Time) bool {
	down := v.Handover != nil || v.Task == nil && !v.running()
	m := v.leaderMember()
	tookOver := v.other() != nil && m != nil && feeds(m) && m.Data.Role != dcs.RolePromoted
	return v.Store.Member.TanistHeir != "" && down && !tookOver && v.before(now, v.Store.MemberAt.Add(hurry))
}

// slotsCanWait reports whether a promotion may go before an order of slots. A slot that is created afterwards keeps less WAL, which is
// enough only for the member that has handed over.
func (v *View) slotsCanWait(now time.Time, a EnsureSlots) bool {
	if !v.holds() || len(a.Named) > 0 || !v.hurries(now) {
		return false
	}
	for i := range v.Store.Cluster.Members {
		if m := &v.Store.Cluster.Members[i]; m.Data.TanistHeir == v.Self.Name {
			a.Want = slices.DeleteFunc(slices.Clone(a.Want), func(slot string) bool { return slot == postgres.SlotName(m.Name) })
		}
	}
	return !a.missing(v.Local.Obs.SQL.Slots)
}
