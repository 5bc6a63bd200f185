package rules

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/internal/cluster/takeover"
	"github.com/tanist-ha/tanist/postgres"
)

// retainSlots lists the member slots that the next leader must create too, sorted. It leaves out
// those that the configuration names.
func retainSlots(now time.Time, v *state.View) []string {
	if v.Settings.Slots.TTL == 0 || !v.Settings.Postgres.UseSlots {
		return []string{}
	}
	names := []string{}
	if !v.Settings.Tags.NoStream { // our last read may be older than our member key
		names = append(names, postgres.SlotName(v.Self.Name))
	}
	for i := range v.Store.Cluster.Members {
		if m := &v.Store.Cluster.Members[i]; !state.NeverStreams(m) {
			names = append(names, postgres.SlotName(m.Name))
		}
	}
	for name, s := range v.AbsentSlots {
		if v.KeepsAbsentSlot(now, s) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), v.IsPermanentPhysicalSlot)
}

// slotPositions are the positions to which the standbys advance their own slots: the member slots
// in retained, and the configured slots. Failover slots are included for View.IsSlotSuperseded. If
// all is true, every slot is included, because members that do not run tanist read them too.
func slotPositions(v *state.View, all bool, retained []string) map[string]uint64 {
	sql, at := v.Local.Obs.SQL, map[string]uint64{}
	wanted := func(name string) bool {
		hasName := func(p settings.PermanentSlot) bool { return p.Name == name }
		return all || slices.Contains(retained, name) || slices.ContainsFunc(v.Settings.Slots.Permanent, hasName)
	}
	for _, s := range sql.Slots {
		switch {
		case !wanted(s.Name) && (!s.Failover || sql.InRecovery):
		case s.Physical && s.RestartLSN != 0:
			at[s.Name] = uint64(s.RestartLSN)
		case s.Confirmed != 0:
			at[s.Name] = uint64(s.Confirmed)
		}
	}
	addSlotMarks(v, at)
	// The next leader, and the next run of this agent, have to know of a lost slot. That includes
	// one that is dropped while the cluster is a standby cluster, or while use_slots is off.
	for _, s := range v.Settings.Slots.Permanent {
		if !s.Physical() && v.IsSlotMissingHere(s.Name) {
			at[state.LostSlotPrefix+s.Name] = v.FormerSlotPosition(s.Name)
		}
	}
	if own := postgres.SlotName(v.Self.Name); wanted(own) { // needed when we become a standby
		at[own] = uint64(sql.Position().LSN)
	}
	return at
}

// twoPhaseOffVersion is the first version in which a consumer can turn the flag two_phase off.
const twoPhaseOffVersion = 180000

// addSlotMarks adds entries to the positions of /status that say how each surviving slot is copied,
// whether it decodes prepared transactions, and where its WAL begins.
func addSlotMarks(v *state.View, positions map[string]uint64) {
	for _, s := range v.SurvivingSlots() {
		mark := state.CopiedSlotPrefix
		if s.Failover {
			mark = state.SyncedSlotPrefix
		}
		positions[mark+s.Name] = uint64(v.Lease.Leader.Created)
		if s.TwoPhase {
			positions[takeover.TwoPhasePrefix+s.Name] = 1
		} else if v.Local.Obs.SQL.ServerVersion >= twoPhaseOffVersion {
			positions[takeover.TwoPhasePrefix+s.Name] = 0
		}
		if s.RestartLSN != 0 && state.ContainsSlot(v.LogicalSlots(), s.Name) {
			positions[state.SlotRestartPrefix+s.Name] = uint64(s.RestartLSN)
		}
	}
}

// memberWithOurSlotName returns the member whose replication slot we would use if we joined, or
// nil. Of two new members, the first by name stays. A member with data may be needed, so it is
// admitted, and a notice reports the clash.
func memberWithOurSlotName(v *state.View) *dcs.Member {
	if !v.Settings.Postgres.UseSlots || !v.NeedsData() || v.Task != nil || v.Initialize.Mine != nil {
		return nil
	}
	for i := range v.Store.Cluster.Members {
		m := &v.Store.Cluster.Members[i]
		second := v.Session.ID == "" || (m.Data.XLogLocation == 0 && m.Name < v.Self.Name)
		if m.Name != v.Self.Name && second && postgres.SlotName(m.Name) == postgres.SlotName(v.Self.Name) {
			return m
		}
	}
	return nil
}
