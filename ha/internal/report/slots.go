package report

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// slotWarnings are the findings about slots that earlier releases read in our member key.
func slotWarnings(v *state.View) []finding.Finding {
	all := slotFailures(v)
	add := func(kind finding.Kind, text string) {
		if text != "" {
			all = append(all, finding.New(kind, v.Self.Name, text))
		}
	}
	add(finding.SlotNearLimit, retainedWALWarning(v))
	add(finding.SlotWithoutCopy, cascadeWarning(v))
	add(finding.SlotWithoutCopy, missingCopyWarning(v))
	add(finding.SlotWithoutCopy, patroniWarning(v))
	return all
}

// slotFailures describe the slots that should exist on this server and do not, or the reverse.
func slotFailures(v *state.View) (all []finding.Finding) {
	sql, me := v.Local.Obs.SQL, v.Self.Name
	if sql == nil {
		return nil
	}
	for problem := range strings.Lines(v.Configured.SlotsProblem) {
		all = append(all, finding.New(finding.SlotsFail, me, me+" cannot maintain its replication slots: "+problem))
	}
	if shortage := slotShortageWarning(v); shortage != "" {
		all = append(all, finding.New(finding.SlotsExhausted, me, shortage))
	}
	for _, s := range v.LogicalSlots() {
		switch have := sql.Slot(s.Name); {
		case !sql.InRecovery && v.IsSlotMissingHere(s.Name):
			all = append(all, finding.Newf(finding.SlotMissing, me,
				"the logical slot %s was not copied from the last leader, or was dropped (for example by "+
					"demote-cluster). It is not recreated, because its consumer would silently miss changes (hint: "+
					"to start over, remove the slot from slots for a minute, then add it again)", s.Name))
		case sql.InRecovery && have != nil && !have.Synced &&
			v.Store.Cluster.Status.Slots[state.LostSlotPrefix+s.Name] != 0:
			all = append(all, finding.Newf(finding.SlotMissing, me,
				"%s still has the logical slot %s, which is missing on the leader, and keeps WAL for it (hint: "+
					"switch over to %[1]s to get it back, or remove it from slots)", me, s.Name))
		}
	}
	return all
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
	return fmt.Sprintf("Patroni neither copies nor advances the failover slots %s on its members (hint: migrate "+
		"those members to tanist; to go back to Patroni, clear the slots' failover flag first)",
		strings.Join(names, ", "))
}

// SlotFindings are all findings about the slots of this member.
func SlotFindings(v *state.View) []finding.Finding {
	if v.Local.Obs.SQL == nil {
		return nil
	}
	return slices.Concat(slotWarnings(v), logicalSlotFindings(v), slotMismatches(v), unusedSlotFindings(v))
}

// unusedSlotFindings name the unused slots that make the server keep more WAL than max_wal_size.
func unusedSlotFindings(v *state.View) (all []finding.Finding) {
	sql := v.Local.Obs.SQL
	for _, s := range sql.Slots {
		if s.Active || s.WALStatus != "extended" && s.WALStatus != "unreserved" {
			continue
		}
		who := "which tanist did not create, and leaves alone"
		if a := v.AbsentSlots[s.Name]; !a.Since.IsZero() {
			end := a.Since.Add(v.Settings.Slots.TTL)
			who = "of an absent member, until " + end.Format(time.RFC3339) + " (member_slots_ttl)"
		} else if state.ContainsSlot(v.ConfiguredSlots(), s.Name) {
			who = "which is defined in the configuration"
		} else if v.KeepsSlotAfterDemotion(s.Name) {
			who = "which is kept after a demotion until the standby leader streams from the other cluster"
		} else if v.IsClusterSlot(s) {
			who = "of a member that does not stream"
		}
		held := max(int64(sql.Position().LSN)-int64(s.RestartLSN), 0) >> 20
		all = append(all, finding.Newf(finding.SlotKeepsWAL, v.Self.Name,
			"%d MB of WAL are kept for the replication slot %s, %s", held, s.Name, who))
	}
	return all
}

// slotMismatches name slots that are wrong but are kept, because their consumers would lose their
// positions.
func slotMismatches(v *state.View) (all []finding.Finding) {
	add := func(format string, args ...any) {
		all = append(all, finding.Newf(finding.SlotMismatch, v.Self.Name, format, args...))
	}
	sql, named := v.Local.Obs.SQL, v.ConfiguredSlots()
	for _, s := range sql.Slots {
		if v.BlocksSlotSync(s) && !v.IsSlotSuperseded(s) && !v.IsSlotObsolete(s) {
			add("PostgreSQL synchronizes no logical slots to this standby while it still has the slot %s from its "+
				"time as primary (hint: drop that slot here)", s.Name)
		}
		for _, n := range named {
			if n.Name == s.Name && n.Physical() != s.Physical {
				add("the replication slot %s is not of the configured type, and tanist did not create it", s.Name)
			}
		}
	}
	for _, want := range v.LogicalSlots() {
		s := sql.Slot(want.Name)
		if s == nil || s.Plugin == "" || sql.InRecovery || s.Database == want.Database && s.Plugin == want.Plugin {
			continue
		}
		add("the logical slot %s decodes database %s with %s, but the configuration says %s with %s "+
			"(hint: a slot cannot be changed, so give the new one another name)",
			s.Name, s.Database, s.Plugin, want.Database, want.Plugin)
	}
	return all
}

// logicalSlotFindings say which logical slots do not do what the configuration asks for.
func logicalSlotFindings(v *state.View) (all []finding.Finding) {
	slots, sql, me := v.LogicalSlots(), v.Local.Obs.SQL, v.Self.Name
	for _, s := range sql.Slots {
		if !s.Physical && v.WALLevelChangePending() && !v.HasLogicalWALLevel() {
			return append(all, finding.New(finding.SlotWALLevel, me, "do not restart this server yet: "+
				"with the new wal_level PostgreSQL does not start while there is a logical slot, such as "+s.Name))
		}
	}
	if len(slots) == 0 || sql.InRecovery {
		return nil
	}
	if !v.HasLogicalWALLevel() || v.WALLevelChangePending() {
		return append(all, finding.New(finding.SlotWALLevel, me,
			"the configured logical slots are not created: they need wal_level logical, which requires a restart"))
	}
	for _, s := range slots {
		if have := sql.Slot(s.Name); have != nil && !have.Physical && !have.Lost() && have.Confirmed == 0 {
			all = append(all, finding.New(finding.SlotBeingCreated, me,
				"the logical slot "+s.Name+" is being created: PostgreSQL waits for running transactions"))
		}
	}
	return all
}

// cascadeWarning names the leader's logical slots that our standby cannot copy although it may lead
// next, and says why. It is empty if there are none.
func cascadeWarning(v *state.View) string {
	sql := v.Local.Obs.SQL
	why, hint := v.SlotCopyProblem()
	if sql == nil || !sql.InRecovery || v.Settings.Tags.NoFailover || why == "" || !v.HasLogicalWALLevel() {
		return ""
	}
	var names []string
	for _, s := range v.LogicalSlots() {
		if v.Store.Cluster.Status.Slots[s.Name] != 0 && sql.Slot(s.Name) == nil {
			names = append(names, s.Name)
		}
	}
	if len(names) == 0 {
		return ""
	}
	return fmt.Sprintf("%s has no copy of the logical slots %s, because %s: "+
		"if it is promoted, their consumers must start over (hint: tag it nofailover, or %s)",
		v.Self.Name, strings.Join(names, ", "), why, hint)
}

// slotShortageWarning names the members for which this server has no slot, and no room for one.
func slotShortageWarning(v *state.View) string {
	sql, limit := v.Local.Obs.SQL, v.SlotLimit()
	if !v.KeepsAllSlots() || limit == 0 || len(sql.Slots)+1 < limit {
		return ""
	}
	var names []string
	for i := range v.Store.Cluster.Members {
		m := &v.Store.Cluster.Members[i]
		if m.Name != v.Self.Name && !state.NeverStreams(m) && sql.Slot(postgres.SlotName(m.Name)) == nil {
			names = append(names, m.Name)
		}
	}
	if len(names) == 0 {
		return ""
	}
	return fmt.Sprintf("%s has no free replication slot for %s, and keeps no WAL for them (hint: raise "+
		"max_replication_slots from %d to at least %d)",
		v.Self.Name, strings.Join(names, ", "), limit, len(sql.Slots)+len(names)+1)
}
