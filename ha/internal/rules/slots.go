package rules

import (
	"fmt"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// retainSlots lists the member slots that the next leader has to make as well, sorted. It leaves
// out those that the configuration names.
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

// SharedSlots are sentences about members of which only one can stream, as their replication slots
// have the same name.
func SharedSlots(members []dcs.Member) []string {
	var out []string
	first := map[string]string{}
	for _, m := range members {
		slot := postgres.SlotName(m.Name)
		if other, taken := first[slot]; taken {
			out = append(out, fmt.Sprintf("%s and %s have the same replication slot, %s: only one of them can stream; give the other one another name", other, m.Name, slot))
			continue
		}
		first[slot] = m.Name
	}
	return out
}

// slotNotices name the slots that nobody uses and that make the server keep more of its log than
// max_wal_size, and those that have a name of the configuration and are of another kind.
func slotNotices(v *state.View) []string {
	sql := v.Local.Obs.SQL
	if sql == nil {
		return nil
	}
	out := slices.Concat(slotWarnings(v), logicalNotices(v), driftNotices(v))
	named := v.ConfiguredSlots()
	for _, s := range sql.Slots {
		for _, n := range named {
			if n.Name == s.Name && n.Physical() != s.Physical {
				out = append(out, "the replication slot "+s.Name+" is not of the configured type, and tanist did not create it: drop it, or rename the configured one")
			}
		}
		if s.Active || s.WALStatus != "extended" && s.WALStatus != "unreserved" {
			continue
		}
		who := "which tanist did not create, and leaves alone"
		if a := v.AbsentSlots[s.Name]; !a.Since.IsZero() {
			who = "of an absent member, until " + a.Since.Add(v.Settings.Slots.TTL).Format(time.RFC3339) + " (member_slots_ttl)"
		} else if state.ContainsSlot(named, s.Name) {
			who = "which the configuration names"
		} else if v.IsClusterSlot(s) {
			who = "of a member that does not stream"
		}
		held := max(int64(sql.Position().LSN)-int64(s.RestartLSN), 0) >> 20
		out = append(out, fmt.Sprintf("%d MB of WAL are kept for the replication slot %s, %s; max_slot_wal_keep_size bounds that", held, s.Name, who))
	}
	return out
}
