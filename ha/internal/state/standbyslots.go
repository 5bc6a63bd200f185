package state

import (
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/postgres"
)

// ManagesStandbySlots reports whether the agent keeps synchronized_standby_slots in this cluster. A
// value of the user overrules ours wherever it is set; here it only saves the reloads.
func (v *View) ManagesStandbySlots() bool {
	s := &v.Settings.Postgres
	return s.UseSlots && v.HasLogicalWALLevel() && !v.Settings.StandbyCluster &&
		s.Parameter(postgres.RolePrimary, "synchronized_standby_slots") == ""
}

// VoterSlots are the slots of the members in /sync, where consumers wait for them. A leader keeps
// these slots even after member_slots_ttl: a slot that is gone holds no consumer back.
func (v *View) VoterSlots() []string {
	sql := v.Local.Obs.SQL
	if v.Store.Cluster.Sync == nil || !v.Leads() || sql == nil || sql.ServerVersion < SlotSyncVersion ||
		!v.ManagesStandbySlots() {
		return nil
	}
	return SlotNames(synchronous.KeyOf(v.Store.Cluster.Sync).Voters.Without(v.Self.Name))
}

func SlotNames(members []string) []string {
	var slots []string
	for _, name := range members {
		slots = append(slots, postgres.SlotName(name))
	}
	return slots
}
