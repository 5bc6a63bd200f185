package rules

import (
	"slices"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// A logical WAL sender does not wait for synchronous standbys. Its consumer can get ahead of the
// next leader, and then skips what that leader writes up to the consumer's position. From
// PostgreSQL 17 on a failover slot waits for the physical slots in synchronized_standby_slots
// (safety 16).

// synchronizedStandbySlots is what synchronized_standby_slots should be. keep means that this is
// not known, and the last value must stay: the server may be a primary, or be started as one.
func synchronizedStandbySlots(v *state.View) (value string, keep bool) {
	sql := v.Local.Obs.SQL
	switch {
	case v.Store.Known && !v.ManagesStandbySlots(), sql != nil && sql.ServerVersion < state.SlotSyncVersion:
		return "", false
	case v.Store.Known && v.Local.Known && !v.Leads() && !v.MayWrite() && !v.IsKeyFromEarlierRun():
		return "", false
	case sql == nil || !v.Leads():
		return v.Configured.StandbySlots, v.Configured.StandbySlots == ""
	}
	names := v.VoterSlots()
	if v.Settings.Sync.On() {
		names = append(names, syncStandbySlots(v)...)
	} else {
		names = append(names, streamingSlots(v)...)
	}
	names = slices.DeleteFunc(names, func(name string) bool {
		s := sql.Slot(name)
		return s == nil || !s.Physical // consumers would wait for ever
	})
	slices.Sort(names)
	return state.JoinNames(slices.Compact(names)), false
}

// syncStandbySlots are the slots of the standbys that commits wait for. A standby is among them
// before it joins /sync, and both settings reach the server in one reload.
func syncStandbySlots(v *state.View) []string {
	names, _ := postgres.ParseSyncNames(v.Sync.Value) // the server has accepted this value
	return state.SlotNames(syncNamesToMembers(v, names, nil).Names)
}

// streamingSlots are the slots of the members that may lead and have caught up with our server.
func streamingSlots(v *state.View) []string {
	sql := v.Local.Obs.SQL
	var slots []string
	for i := range v.Store.Cluster.Members {
		m := &v.Store.Cluster.Members[i]
		s := sql.Slot(postgres.SlotName(m.Name))
		if s == nil || !s.Active || state.NeverLeads(m) {
			continue
		}
		if slices.ContainsFunc(sql.Senders, func(w postgres.Sender) bool {
			return w.State == "streaming" && v.MatchesApplicationName(m.Name, w.Application)
		}) {
			slots = append(slots, s.Name)
		}
	}
	return slots
}

// mayOutrunNextLeader reports whether a former primary that is started as a standby could send its
// consumers what the next leader lacks. In recovery, a failover slot waits for no standby
// (PostgreSQL source, StandbySlotsHaveCaughtup). Only pg_hba.conf can keep those consumers out, and
// it cannot tell them from other clients. That protects nothing if the primary did not hold them
// back either.
func mayOutrunNextLeader(v *state.View) bool {
	o := &v.Local.Obs
	if !o.FailoverSlots || o.Control == nil || v.Settings.StandbyCluster || v.Local.Internal.ConsumersAhead {
		return false
	}
	wasStandby := o.Control.State == postgres.ControlArchiveRecovery ||
		o.Control.State == postgres.ControlShutDownInRecovery
	return (!wasStandby || o.Held) && !leadsAlone(v)
}

// leadsAlone reports whether we hold the leader key, and know no member that could lead next, other
// than those named.
func leadsAlone(v *state.View, except ...string) bool {
	isOther := func(m dcs.Member) bool { return m.Name != v.Self.Name && !slices.Contains(except, m.Name) }
	return v.HoldsKey() && !slices.ContainsFunc(v.Store.Cluster.Members, isOther) && len(v.SyncKey().Voters) == 0
}
