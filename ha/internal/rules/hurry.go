package rules

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// While the leader changes, clients wait. Each write of a member key in that time delays the next
// step, as requests to the store go one at a time, and makes all members read the store. So passing
// states are published only if they last.

// hurries reports whether this node has just begun such a step. The release and the acquire write
// the member key themselves.
func hurries(now time.Time, v *state.View) bool {
	t := v.Task
	switch h := v.Handover; {
	case h != nil && !h.Released && h.End != 0:
		return v.Before(now, h.EndAt.Add(state.MaxPublishDelay))
	case h != nil && !h.Released:
		return t != nil && t.Phase == postgres.PhaseSignalled && v.Before(now, t.PhaseAt.Add(state.MaxPublishDelay))
	case v.HoldsKey():
		promotes := t == nil && v.IsStandby() && !observedBeforeTask(v) || t != nil && t.Task.Kind == postgres.TaskPromote
		return promotes && v.Store.Member.Role == dcs.RolePromoted && v.Before(now, v.Lease.Since.Add(state.MaxPublishDelay))
	case t == nil && v.IsStandby():
		return !v.Local.Awaited.IsZero() && v.Before(now, v.Local.Awaited.Add(state.MaxPublishDelay))
	}
	return awaitsHeir(now, v)
}

// awaitsHeir reports whether our member key has just named a successor, which does not run as
// primary yet. The successor needs no election as long as that member key stands.
func awaitsHeir(now time.Time, v *state.View) bool {
	down := v.Handover != nil || v.Task == nil && !v.IsRunning()
	m := v.LeaderMember()
	tookOver := v.OtherLeader() != nil && m != nil && state.IsRunningLeader(m) && m.Data.Role != dcs.RolePromoted
	return v.Store.Member.TanistHeir != "" && down && !tookOver && v.Before(now, v.Store.MemberAt.Add(state.MaxPublishDelay))
}

// slotsCanWait reports whether a promotion may go before an order of slots. A slot that is created
// afterwards keeps less WAL, which is enough only for the member that has handed over.
func slotsCanWait(now time.Time, v *state.View, a state.EnsureSlots) bool {
	if !v.HoldsKey() || len(a.Named) > 0 || !hurries(now, v) {
		return false
	}
	for i := range v.Store.Cluster.Members {
		if m := &v.Store.Cluster.Members[i]; m.Data.TanistHeir == v.Self.Name {
			a.Want = slices.DeleteFunc(slices.Clone(a.Want), func(slot string) bool { return slot == postgres.SlotName(m.Name) })
		}
	}
	return !state.CreatesSlots(a, v.Local.Obs.SQL.Slots)
}
