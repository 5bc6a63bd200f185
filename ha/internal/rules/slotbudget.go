package rules

import (
	"fmt"
	"math/bits"

	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// What slots may keep of the log is bounded by max_slot_wal_keep_size, and without it by the disk:
// a server whose disk is full stops. The warning comes when half of the room is used, or three
// quarters of the setting.

// much is how much log slots may keep before list shows it.
const much = 1 << 30

// keeper is the slot that keeps the most of the log, and how much that is; nil: there is none.
func keeper(v *state.View) (worst *postgres.Slot, kept int64) {
	sql := v.Local.Obs.SQL
	if sql == nil {
		return nil, 0
	}
	for i := range sql.Slots {
		if s := &sql.Slots[i]; s.RestartLSN != 0 && !s.Lost() && (worst == nil || s.RestartLSN < worst.RestartLSN) {
			worst = s
		}
	}
	if worst != nil {
		kept = max(int64(sql.Position().LSN)-int64(worst.RestartLSN), 0)
	}
	return worst, kept
}

// slotsKeep says how much log the slots keep, where that is much.
func slotsKeep(v *state.View) string {
	worst, kept := keeper(v)
	if worst == nil || kept < much {
		return ""
	}
	return fmt.Sprintf("more than %s for %s", roughly(kept), worst.Name)
}

// overBudget warns of slots that keep more than the cluster's settings allow. Nothing is dropped
// for that.
func overBudget(v *state.View) string {
	worst, kept := keeper(v)
	if budget := v.Settings.Slots.Budget; budget > 0 && worst != nil && kept > budget {
		return fmt.Sprintf("on %s the replication slot %s keeps more WAL than slots_budget allows (%d MB): let its consumer catch up, or drop it",
			v.Self.Name, worst.Name, budget>>20)
	}
	return ""
}

// slotWarning is about the slot that keeps the most, in round figures, so that the member key which
// tells it to others changes seldom; "": there is time.
func slotWarning(v *state.View) string {
	sql := v.Local.Obs.SQL
	if sql == nil {
		return ""
	}
	var worst postgres.Slot
	for _, s := range sql.Slots {
		if (s.WALStatus == "extended" || s.WALStatus == "unreserved") && s.RestartLSN != 0 && (worst.Name == "" || s.RestartLSN < worst.RestartLSN) {
			worst = s
		}
	}
	if worst.Name == "" {
		return overBudget(v)
	}
	kept, room := max(int64(sql.Position().LSN)-int64(worst.RestartLSN), 0), v.Local.Obs.LogRoom
	what := fmt.Sprintf("on %s the replication slot %s keeps more than %s of WAL", v.Self.Name, worst.Name, roughly(kept))
	switch {
	case room != nil && *room <= kept && (worst.Left == nil || *worst.Left >= *room):
		return fmt.Sprintf("%s, and less than %s are free on its disk: the server stops when that is full. Let its consumer catch up, drop it, or set max_slot_wal_keep_size", what, roughly(2**room))
	case worst.Left != nil && *worst.Left <= kept/3:
		return fmt.Sprintf("%s: it is invalidated after less than %s more (max_slot_wal_keep_size), and its consumer must then start over", what, roughly(2*max(*worst.Left, 0)))
	}
	return overBudget(v)
}

// roughly rounds a number of bytes down to a power of two, and to a megabyte at least.
func roughly(n int64) string {
	power := max(bits.Len64(uint64(max(n, 0)))-1, 20)
	if power < 30 {
		return fmt.Sprintf("%d MB", 1<<(power-20))
	}
	return fmt.Sprintf("%d GB", 1<<(power-30))
}
