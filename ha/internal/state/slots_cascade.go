package state

import (
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/postgres"
)

// A member that streams from another standby needs the leader's WAL when that standby is lost. So
// the leader keeps a slot for it too, and advances it by the position that the member reports.

// KeepsAllSlots reports whether this server keeps the slots of members that stream from others.
func (v *View) KeepsAllSlots() bool {
	return v.Settings.Postgres.UseSlots && v.Settings.Slots.TTL > 0 && (v.HoldsKey() || !v.Settings.Tags.NoFailover)
}

// cascadedSlots are the slots that a leader keeps for members that stream from a standby.
func cascadedSlots(now time.Time, v *View) []string {
	if !v.HoldsKey() || !v.KeepsAllSlots() {
		return nil
	}
	var names []string
	for i := range v.Store.Cluster.Members {
		if m := &v.Store.Cluster.Members[i]; v.streamsFromStandby(m) {
			names = append(names, postgres.SlotName(m.Name))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(v.AbsentSlots)) {
		if s := v.AbsentSlots[name]; v.KeepsAbsentSlot(now, s) && !v.streamsHere(name, s.From) {
			names = append(names, name)
		}
	}
	return names
}

// streamsFromStandby reports whether a member streams from a server other than this leader's.
func (v *View) streamsFromStandby(m *dcs.Member) bool {
	return m != nil && m.Name != v.Self.Name && !NeverStreams(m) && !v.streamsHere(m.Name, ReplicateFrom(m))
}

// FollowedMember is the member by whose position an unused slot advances, or nil. A standby prefers
// the position of the leader's slot, but earlier releases keep none for a cascading member.
func (v *View) FollowedMember(s postgres.Slot) *dcs.Member {
	if !s.Physical || s.Active || v.leaderSlotPosition(s.Name) != 0 {
		return nil
	}
	m := v.slotOwner(s.Name)
	if m != nil && v.IsReplicationRoot() && ReplicateFrom(m) == "" {
		return nil // it streams through this slot when it can
	}
	return m
}

// IsReplicationRoot reports whether our server is the one that the other members get their WAL
// from.
func (v *View) IsReplicationRoot() bool { return !v.Local.Obs.SQL.InRecovery || v.IsStandbyLeader() }

// leaderSlotPosition is the position of a slot on the leader that our standby follows; 0 if
// unknown.
func (v *View) leaderSlotPosition(slot string) postgres.LSN {
	if v.IsReplicationRoot() {
		return 0
	}
	return postgres.LSN(max(v.Store.Cluster.Status.Slots[slot], v.Failsafe.Promise.Slots[slot]))
}

// slotOwner is the other member that would stream through a slot, or nil.
func (v *View) slotOwner(slot string) *dcs.Member {
	for i := range v.Store.Cluster.Members {
		m := &v.Store.Cluster.Members[i]
		if m.Name != v.Self.Name && !NeverStreams(m) && postgres.SlotName(m.Name) == slot {
			return m
		}
	}
	return nil
}

// memberPosition is how much of our WAL a member is known to have; 0 if unknown. A position on
// another timeline may lie beyond the point from which the member will need ours.
func memberPosition(v *View, m *dcs.Member) postgres.LSN {
	if m == nil || postgres.Timeline(m.Data.Timeline) != v.Local.Obs.SQL.Timeline {
		return 0
	}
	return max(postgres.LSN(m.Data.XLogLocation), v.Failsafe.Reached[m.Name])
}

// SlotLimit is max_replication_slots of the running server; 0: unknown.
func (v *View) SlotLimit() int {
	const name = "max_replication_slots"
	value := v.Settings.Postgres.Controlled[name]
	if change, pending := v.Local.Obs.PendingRestart[name]; pending {
		value = change[0]
	}
	limit, err := strconv.Atoi(value)
	if err != nil {
		return 0
	}
	return limit
}

// slotsWithinLimit returns the optional slots that exist or still fit. It leaves room for the slots
// in a, for copies of logical slots, and for the temporary slot of a base backup.
func slotsWithinLimit(v *View, optional []string, a EnsureSlots) []string {
	sql := v.Local.Obs.SQL
	there := func(name string) bool { return sql.Slot(name) != nil }
	if v.SlotLimit() == 0 || !slices.ContainsFunc(optional, func(name string) bool { return !there(name) }) {
		return optional
	}
	needed := slices.Concat(a.Want, v.SlotsToCopy())
	for _, n := range a.Named {
		needed = append(needed, n.Name)
	}
	slices.Sort(needed)
	room := v.SlotLimit() - 1 - len(sql.Slots) - len(slices.DeleteFunc(slices.Compact(needed), there))
	return slices.DeleteFunc(optional, func(name string) bool {
		if there(name) {
			return false
		}
		room--
		return room < 0
	})
}
