package rules

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// slotWarnings are the lines that list and explain show about the slots of this member.
func slotWarnings(v *state.View) []string {
	all := append(SlotFailures(v), retainedWALWarning(v), cascadeWarning(v), missingCopyWarning(v), patroniWarning(v))
	return slices.DeleteFunc(all, func(w string) bool { return w == "" })
}

// SlotFailures are the warnings that are also logged, because they do not occur in a healthy
// cluster.
func SlotFailures(v *state.View) []string {
	sql, me := v.Local.Obs.SQL, v.Self.Name
	if sql == nil {
		return nil
	}
	var out []string
	for problem := range strings.Lines(v.Configured.SlotsProblem) {
		out = append(out, fmt.Sprintf("%s cannot keep its replication slots: %s "+
			"(hint: check slots and max_replication_slots in the configuration)", me, strings.TrimSpace(problem)))
	}
	if shortage := slotShortageWarning(v); shortage != "" {
		out = append(out, shortage)
	}
	for _, s := range v.LogicalSlots() {
		switch have := sql.Slot(s.Name); {
		case !sql.InRecovery && v.IsSlotMissingHere(s.Name):
			out = append(out, fmt.Sprintf(
				"the logical slot %s was not copied from the last leader, and is not recreated: "+
					"its consumer would silently miss changes. "+
					"To start over, remove the slot from slots for a minute, then add it again", s.Name))
		case sql.InRecovery && have != nil && !have.Synced &&
			v.Store.Cluster.Status.Slots[state.LostSlotPrefix+s.Name] != 0:
			out = append(out, fmt.Sprintf(
				"%s still has the logical slot %s, which the leader lacks, and keeps WAL for it: "+
					"switch over to %[1]s to get it back, or remove it from slots", me, s.Name))
		}
	}
	return out
}

// missingCopyWarning names the logical slots that our standby could copy but has no copy of.
func missingCopyWarning(v *state.View) string {
	if v.Local.Obs.SQL == nil {
		return ""
	}
	missing := v.MissingCopies()
	if len(missing) == 0 {
		return ""
	}
	return fmt.Sprintf("%s has no copy of the logical slots %s: if it is promoted, their consumers must start over",
		v.Self.Name, strings.Join(missing, ", "))
}

// patroniWarning names the slots of our primary that members running Patroni do not maintain.
func patroniWarning(v *state.View) string {
	if !v.Mixed || v.Settings.Postgres.Parameter(postgres.RoleReplica, "sync_replication_slots") != "" {
		return ""
	}
	var names []string
	for _, s := range v.SurvivingSlots() {
		if s.Failover && state.ContainsSlot(v.LogicalSlots(), s.Name) {
			names = append(names, s.Name)
		}
	}
	if len(names) == 0 {
		return ""
	}
	return fmt.Sprintf("Patroni neither copies nor advances the failover slots %s on its members: "+
		"move these to tanist; to go back to Patroni, clear the slots' failover flag first", strings.Join(names, ", "))
}

// SlotNameClashes warns of members whose replication slots have the same name, so that only one of
// them can stream.
func SlotNameClashes(members []dcs.Member) []string {
	var out []string
	first := map[string]string{}
	for _, m := range members {
		slot := postgres.SlotName(m.Name)
		if other, taken := first[slot]; taken {
			out = append(out, fmt.Sprintf("%s and %s have the same replication slot, %s: only one of them can stream; "+
				"give the other one another name", other, m.Name, slot))
			continue
		}
		first[slot] = m.Name
	}
	return out
}

// slotNotices name the unused slots that make the server keep more WAL than max_wal_size, and those
// that have a configured name but another type.
func slotNotices(v *state.View) []string {
	sql := v.Local.Obs.SQL
	if sql == nil {
		return nil
	}
	out := slices.Concat(slotWarnings(v), logicalSlotNotices(v), slotMismatchNotices(v))
	named := v.ConfiguredSlots()
	for _, s := range sql.Slots {
		for _, n := range named {
			if n.Name == s.Name && n.Physical() != s.Physical {
				out = append(out, "the replication slot "+s.Name+" is not of the configured type, "+
					"and tanist did not create it: drop it, or rename the configured one")
			}
		}
		if s.Active || s.WALStatus != "extended" && s.WALStatus != "unreserved" {
			continue
		}
		who := "which tanist did not create, and leaves alone"
		if a := v.AbsentSlots[s.Name]; !a.Since.IsZero() {
			end := a.Since.Add(v.Settings.Slots.TTL)
			who = "of an absent member, until " + end.Format(time.RFC3339) + " (member_slots_ttl)"
		} else if state.ContainsSlot(named, s.Name) {
			who = "which the configuration names"
		} else if v.IsClusterSlot(s) {
			who = "of a member that does not stream"
		}
		held := max(int64(sql.Position().LSN)-int64(s.RestartLSN), 0) >> 20
		out = append(out, fmt.Sprintf("%d MB of WAL are kept for the replication slot %s, %s; "+
			"max_slot_wal_keep_size bounds that", held, s.Name, who))
	}
	return out
}

// slotMismatchNotices name logical slots that are wrong but are kept, because their consumers would
// lose their positions.
func slotMismatchNotices(v *state.View) []string {
	sql := v.Local.Obs.SQL
	var out []string
	for _, s := range sql.Slots {
		if v.BlocksSlotSync(s) && !v.IsSlotSuperseded(s) && !v.IsSlotObsolete(s) {
			out = append(out, "PostgreSQL copies no logical slots to this standby while it has "+
				s.Name+" from its time as primary: drop it here")
		}
	}
	for _, want := range v.LogicalSlots() {
		s := sql.Slot(want.Name)
		if s == nil || s.Plugin == "" || sql.InRecovery || s.Database == want.Database && s.Plugin == want.Plugin {
			continue
		}
		out = append(out, fmt.Sprintf("the logical slot %s decodes database %s with %s, "+
			"but the configuration says %s with %s: "+
			"a slot cannot be changed, so give the new one another name",
			s.Name, s.Database, s.Plugin, want.Database, want.Plugin))
	}
	return out
}

// logicalSlotNotices say which logical slots do not do what the configuration asks for.
func logicalSlotNotices(v *state.View) []string {
	slots, sql := v.LogicalSlots(), v.Local.Obs.SQL
	for _, s := range sql.Slots {
		if !s.Physical && v.WALLevelChangePending() && !v.HasLogicalWALLevel() {
			return []string{"do not restart this server yet: " +
				"with the new wal_level PostgreSQL does not start while there is a logical slot, such as " + s.Name}
		}
	}
	if len(slots) == 0 || sql.InRecovery {
		return nil
	}
	if !v.HasLogicalWALLevel() || v.WALLevelChangePending() {
		return []string{"the configured logical slots are not created: " +
			"they need wal_level logical, which requires a restart"}
	}
	var out []string
	for _, s := range slots {
		switch have := sql.Slot(s.Name); {
		case have == nil || have.Physical:
		case have.Lost():
			out = append(out, fmt.Sprintf("the logical slot %s has lost WAL that its consumer needs: "+
				"drop it, and let the consumer start over", s.Name))
		case have.Confirmed == 0:
			out = append(out, "the logical slot "+s.Name+" is being created: PostgreSQL waits for running transactions")
		}
	}
	return out
}
