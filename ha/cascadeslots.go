package ha

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/postgres"
)

// A member that streams from another standby needs the leader's WAL when that standby is lost. So
// the leader keeps a slot for it too, and advances it by the position that the member reports.

// keepsAllSlots reports whether this server keeps the slots of members that stream from others.
func (v *View) keepsAllSlots() bool {
	return v.Settings.Postgres.UseSlots && v.Settings.Slots.TTL > 0 && (v.holds() || !v.Settings.Tags.NoFailover)
}

// cascadedSlots are the slots that a leader keeps for members that stream from a standby.
func (v *View) cascadedSlots(now time.Time) []string {
	if !v.holds() || !v.keepsAllSlots() {
		return nil
	}
	var names []string
	for i := range v.Store.Cluster.Members {
		if m := &v.Store.Cluster.Members[i]; v.cascades(m) {
			names = append(names, postgres.SlotName(m.Name))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(v.AbsentSlots)) {
		if s := v.AbsentSlots[name]; v.kept(now, s) && !v.streamsHere(name, s.From) {
			names = append(names, name)
		}
	}
	return names
}

// cascades reports whether a member streams from another server than that of this leader.
func (v *View) cascades(m *dcs.Member) bool {
	return m != nil && m.Name != v.Self.Name && !streamless(m) && !v.streamsHere(m.Name, replicateFrom(m))
}

// followsMemberKeys reports whether an unused slot here advances by the position in a member key.
func (v *View) followsMemberKeys() bool {
	sql := v.Local.Obs.SQL
	return sql != nil &&
		slices.ContainsFunc(sql.Slots, func(s postgres.Slot) bool { return v.followedMember(s) != nil })
}

// followedMember is the member by whose position an unused slot advances; nil: there is none. A standby
// prefers the position of the leader's slot, but earlier releases keep none for a cascading member.
func (v *View) followedMember(s postgres.Slot) *dcs.Member {
	if !s.Physical || s.Active || v.leadersPosition(s.Name) != 0 {
		return nil
	}
	m := v.slotOwner(s.Name)
	if m != nil && v.atTheTop() && replicateFrom(m) == "" {
		return nil // it streams through this slot when it can
	}
	return m
}

// atTheTop reports whether our server is the one that the other members get their WAL from.
func (v *View) atTheTop() bool { return !v.Local.Obs.SQL.InRecovery || v.leadsStandbys() }

// leadersPosition is where a slot is on the leader that our standby follows; 0: unknown.
func (v *View) leadersPosition(slot string) postgres.LSN {
	if v.atTheTop() {
		return 0
	}
	return postgres.LSN(max(v.Store.Cluster.Status.Slots[slot], v.Failsafe.Promise.Slots[slot]))
}

// slotOwner is the other member that would stream through a slot; nil: there is none.
func (v *View) slotOwner(slot string) *dcs.Member {
	for i := range v.Store.Cluster.Members {
		m := &v.Store.Cluster.Members[i]
		if m.Name != v.Self.Name && !streamless(m) && postgres.SlotName(m.Name) == slot {
			return m
		}
	}
	return nil
}

// memberReached is how much of our WAL a member is known to have; 0: unknown. A position on another
// timeline may lie beyond the point from which the member will need ours.
func (v *View) memberReached(m *dcs.Member) postgres.LSN {
	if m == nil || postgres.Timeline(m.Data.Timeline) != v.Local.Obs.SQL.Timeline {
		return 0
	}
	return max(postgres.LSN(m.Data.XLogLocation), v.Failsafe.Reached[m.Name])
}

// slotLimit is max_replication_slots of the running server; 0: unknown.
func (v *View) slotLimit() int {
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

// fitting are those of the optional slots that exist or have room. Room is left for the slots of
// the order, for copies of logical slots, and for the temporary slot of a base backup.
func (v *View) fitting(optional []string, a EnsureSlots) []string {
	sql := v.Local.Obs.SQL
	there := func(name string) bool { return sql.Slot(name) != nil }
	if v.slotLimit() == 0 || !slices.ContainsFunc(optional, func(name string) bool { return !there(name) }) {
		return optional
	}
	needed := slices.Concat(a.Want, v.slotsToCopy())
	for _, n := range a.Named {
		needed = append(needed, n.Name)
	}
	slices.Sort(needed)
	room := v.slotLimit() - 1 - len(sql.Slots) - len(slices.DeleteFunc(slices.Compact(needed), there))
	return slices.DeleteFunc(optional, func(name string) bool {
		if there(name) {
			return false
		}
		room--
		return room < 0
	})
}

// slotShortage names the members for which this server has no slot, and no room for one.
func (v *View) slotShortage() string {
	sql, limit := v.Local.Obs.SQL, v.slotLimit()
	if !v.keepsAllSlots() || limit == 0 || len(sql.Slots)+1 < limit {
		return ""
	}
	var names []string
	for i := range v.Store.Cluster.Members {
		m := &v.Store.Cluster.Members[i]
		if m.Name != v.Self.Name && !streamless(m) && sql.Slot(postgres.SlotName(m.Name)) == nil {
			names = append(names, m.Name)
		}
	}
	if len(names) == 0 {
		return ""
	}
	return fmt.Sprintf("%s keeps no WAL for %s: raise max_replication_slots from %d to %d at least",
		v.Self.Name, strings.Join(names, ", "), limit, len(sql.Slots)+len(names)+1)
}
