package rules

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// slotWarnings are what list and explain say about the slots of this member, one line each.
func slotWarnings(v *state.View) []string {
	all := append(SlotFailures(v), slotWarning(v), cascadeWarning(v), copyWarning(v), patroniWarning(v))
	return slices.DeleteFunc(all, func(w string) bool { return w == "" })
}

// SlotFailures are the warnings that are logged too: they do not occur in a sound cluster.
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
	if shortage := slotShortage(v); shortage != "" {
		out = append(out, shortage)
	}
	for _, s := range v.LogicalSlots() {
		switch have := sql.Slot(s.Name); {
		case !sql.InRecovery && v.IsSlotMissingHere(s.Name):
			out = append(out, fmt.Sprintf(
				"the logical slot %s was not copied from the last leader, and is not recreated: "+
					"its consumer would silently miss changes. To start over, remove the slot from slots for a minute, "+
					"then add it again", s.Name))
		case sql.InRecovery && have != nil && !have.Synced && v.Store.Cluster.Status.Slots[state.LostSlotPrefix+s.Name] != 0:
			out = append(out, fmt.Sprintf(
				"%s still has the logical slot %s, which the leader lacks, and keeps WAL for it: "+
					"switch over to %[1]s to get it back, or remove it from slots", me, s.Name))
		}
	}
	return out
}

// copyWarning names the logical slots that our standby could have copies of and has not.
func copyWarning(v *state.View) string {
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

// patroniWarning names the slots of our primary that members of Patroni do not look after.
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
