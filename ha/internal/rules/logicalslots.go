package rules

import (
	"fmt"

	"github.com/tanist-ha/tanist/ha/internal/state"
)

// driftNotices name logical slots that are wrong and stay, as their consumers would lose their
// positions.
func driftNotices(v *state.View) []string {
	sql := v.Local.Obs.SQL
	var out []string
	for _, s := range sql.Slots {
		if v.BlocksSlotSync(s) && !v.IsSlotSuperseded(s) && !v.IsSlotObsolete(s) {
			out = append(out, "PostgreSQL copies no logical slots to this standby while it has "+s.Name+" from its time as primary: drop it here")
		}
	}
	for _, want := range v.LogicalSlots() {
		s := sql.Slot(want.Name)
		if s == nil || s.Plugin == "" || sql.InRecovery || s.Database == want.Database && s.Plugin == want.Plugin {
			continue
		}
		out = append(out, fmt.Sprintf("the logical slot %s decodes database %s with %s, but the configuration says %s with %s: "+
			"a slot cannot be changed, so give the new one another name", s.Name, s.Database, s.Plugin, want.Database, want.Plugin))
	}
	return out
}

// logicalNotices say which logical slots do not do what the configuration asks for.
func logicalNotices(v *state.View) []string {
	slots, sql := v.LogicalSlots(), v.Local.Obs.SQL
	for _, s := range sql.Slots {
		if !s.Physical && v.WALLevelChangePending() && !v.HasLogicalWALLevel() {
			return []string{"do not restart this server yet: with the new wal_level PostgreSQL does not start while there is a logical slot, such as " + s.Name}
		}
	}
	if len(slots) == 0 || sql.InRecovery {
		return nil
	}
	if !v.HasLogicalWALLevel() || v.WALLevelChangePending() {
		return []string{"the configured logical slots are not created: they need wal_level logical, which requires a restart"}
	}
	var out []string
	for _, s := range slots {
		switch have := sql.Slot(s.Name); {
		case have == nil || have.Physical:
		case have.Lost():
			out = append(out, fmt.Sprintf("the logical slot %s has lost WAL that its consumer needs: drop it, and let the consumer start over", s.Name))
		case have.Confirmed == 0:
			out = append(out, "the logical slot "+s.Name+" is being created: PostgreSQL waits for running transactions")
		}
	}
	return out
}
