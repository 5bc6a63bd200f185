package rules

import (
	"cmp"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
)

// With an embedded DCS, a standby that was shut down before its primary waits for that primary.
// One that was shut down after the primary was lost has missed nothing by that (safety 3.11).

// mayHaveMissedWAL reports whether a primary may have accepted writes while this member was shut
// down. That its own primary was lost proves nothing about a later one.
func mayHaveMissedWAL(v *state.View) bool {
	m := &v.Internal.MissedWAL
	self, _ := state.LocalPosition(&v.Local)
	return m.IsPossible && (!m.WasPrimaryLost || self.Timeline < state.NewestTimeline(&v.Store.Cluster))
}

// checksPrimaryAtShutdown reports whether the next agent needs to know if the primary was alive.
func checksPrimaryAtShutdown(v *state.View) bool {
	return v.Self.EmbeddedStore && v.IsStandby() && !v.Leads() && !v.Settings.StandbyCluster &&
		v.SyncKey().Leader == "" && !mayHaveMissedWAL(v)
}

// lastPrimary is the member key of the present or last leader. It is nil if that is unknown.
func lastPrimary(v *state.View) *dcs.Member {
	if m := cmp.Or(v.LeaderMember(), v.Vacancy.Last); m != nil && m.Name != v.Self.Name && m.Data.APIURL != "" {
		return m
	}
	return nil
}

// isPrimaryLost reports whether the primary was out of reach when this agent began to shut down.
// A stream proves nothing, as it outlasts a lost host by up to wal_receiver_timeout.
func isPrimaryLost(v *state.View) bool {
	switch m := lastPrimary(v); {
	case !checksPrimaryAtShutdown(v):
		return false
	case m == nil:
		return v.OtherLeader() == nil && v.Local.Obs.SQL.Receiver == nil
	default:
		return hasAnswer(v, m.Name, v.Shutdown) && !v.Peers[m.Name].Answer.Reachable
	}
}
