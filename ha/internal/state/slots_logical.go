package state

import (
	"slices"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/cluster/takeover"
	"github.com/tanist-ha/tanist/postgres"
)

// Logical slots of the configuration are created on the primary. The standbys have copies, so a
// consumer can continue at the next primary. If the next leader has no copy, it does not create the
// slot again: the slot would lack what was written in between, and the consumer would not notice.

// SlotSyncVersion is the first version whose standbys copy logical slots by themselves
// (sync_replication_slots).
const SlotSyncVersion = 170000

// LogicalSlots are those of the configuration.
func (v *View) LogicalSlots() []postgres.NamedSlot {
	if !v.Settings.Postgres.UseSlots || v.Settings.StandbyCluster {
		return nil
	}
	var slots []postgres.NamedSlot
	for _, p := range v.Settings.Slots.Permanent {
		if !p.Physical() {
			slots = append(slots, p.NamedSlot)
		}
	}
	return slots
}

// HasLogicalWALLevel reports whether wal_level is configured for logical slots. After a mistyped
// wal_level the server keeps the previous one, so its slots are still maintained.
func (v *View) HasLogicalWALLevel() bool {
	s := &v.Settings.Postgres
	return s.Controlled["wal_level"] == "logical" || slices.Contains(s.Mistyped, "wal_level")
}

// runsWithLogicalSlots reports whether our server has a logical slot. It then runs with wal_level
// logical, whatever is configured, and does not start with a lower one.
func (v *View) runsWithLogicalSlots() bool {
	sql := v.Local.Obs.SQL
	return sql != nil && slices.ContainsFunc(sql.Slots, func(s postgres.Slot) bool { return !s.Physical })
}

// MayHaveLogicalSlots reports whether the cluster is configured for logical slots, or still has
// some. They stay in use when wal_level is lowered, so what protects them must stay too.
func (v *View) MayHaveLogicalSlots() bool {
	return v.HasLogicalWALLevel() || v.runsWithLogicalSlots() ||
		len(takeover.PublishedSlots(v.Store.Cluster.Status)) > 0
}

// WALLevelChangePending reports whether the server gets another wal_level at its next start.
func (v *View) WALLevelChangePending() bool {
	_, changes := v.Local.Obs.PendingRestart["wal_level"]
	return changes
}

// CopiesSlots reports whether our server, while it is a standby, is to have copies of the leader's
// logical slots.
func (v *View) CopiesSlots() bool {
	t := v.Settings.Tags
	wanted := len(v.LogicalSlots()) > 0 && !t.NoFailover || t.ReplicateFrom == "" && hasSyncedCopies(v)
	if !wanted || !v.HasLogicalWALLevel() && !v.runsWithLogicalSlots() {
		return false
	}
	obstacle, _ := v.SlotCopyProblem()
	return obstacle == ""
}

// hasSyncedCopies reports whether PostgreSQL has copied slots to our standby on our behalf. Only
// the synchronization can move or drop them, so it stays on when the configuration no longer asks
// for them.
func hasSyncedCopies(v *View) bool {
	sql := v.Local.Obs.SQL
	return sql != nil && sql.InRecovery &&
		v.Settings.Postgres.Parameter(postgres.RoleReplica, "sync_replication_slots") == "" &&
		slices.ContainsFunc(sql.Slots, func(s postgres.Slot) bool { return s.Synced })
}

// LostSlotPrefix precedes, in /status, the name of a slot that an earlier leader had and the
// present one lacks. No valid slot name has this prefix.
const LostSlotPrefix = "lost:"

// FormerSlotPosition is the position of a slot's consumer under an earlier leader; 0 if there was
// no such slot.
func (v *View) FormerSlotPosition(slot string) uint64 {
	ours := v.LocalSystemID() // empty if pg_control cannot be read
	if f, ok := v.Internal.FormerSlots[slot]; ok && (ours == "" || ours == f.SystemID) {
		return f.Position
	}
	return publishedSlotPosition(&v.Store.Cluster.Status, slot)
}

func publishedSlotPosition(s *dcs.Status, slot string) uint64 {
	return max(s.Slots[slot], s.Slots[LostSlotPrefix+slot])
}

// IsSlotMissingHere reports whether a slot was on a leader before us, and is not here.
func (v *View) IsSlotMissingHere(slot string) bool {
	return v.FormerSlotPosition(slot) != 0 && v.Local.Obs.SQL.Slot(slot) == nil
}

// wantedLogicalSlots are the logical slots that the agent must keep on this server.
func wantedLogicalSlots(v *View) []postgres.NamedSlot {
	if v.Local.Obs.SQL.InRecovery || !v.HasLogicalWALLevel() || v.WALLevelChangePending() {
		return nil
	}
	var here []postgres.NamedSlot
	for _, s := range v.LogicalSlots() {
		if !v.IsSlotMissingHere(s.Name) {
			here = append(here, s)
		}
	}
	return here
}

// IsSlotObsolete reports whether a logical slot of ours is of no use any more: the configuration
// does not name it, or it is on a standby that cannot keep it as a copy. There it would keep WAL
// forever. One that was lost stays on a primary: its consumer has to learn of that.
func (v *View) IsSlotObsolete(s postgres.Slot) bool {
	sql := v.Local.Obs.SQL
	switch {
	case s.Active || !s.Named || s.Synced && sql.InRecovery || !v.mayDropSlot(s):
		return false
	case !ContainsSlot(v.LogicalSlots(), s.Name):
		return true
	case !sql.InRecovery:
		return false
	case s.Lost():
		return true
	case v.CopiesAllSlots(), v.CopiesSlots() && !s.Failover && !v.hasLeaderMark(SyncedSlotPrefix, s.Name):
		return false // a copy that we advance
	}
	return v.streamsFromOtherLeader() && leaderHasSlot(v, s) // otherwise it may be the only one
}

// streamsFromOtherLeader reports whether our standby follows another leader. Until then it may be
// elected, and its slots may be the only ones.
func (v *View) streamsFromOtherLeader() bool {
	return (v.OtherLeader() != nil || v.Settings.StandbyCluster) && v.Local.Obs.SQL.Replication() == "streaming"
}

// BlocksSlotSync reports whether s is the original of a failover slot that the leader has taken
// over. PostgreSQL leaves it on a former primary, where it keeps WAL forever, and copies no slot
// to that standby while it is there.
func (v *View) BlocksSlotSync(s postgres.Slot) bool {
	if v.CopiesAllSlots() && ContainsSlot(v.LogicalSlots(), s.Name) {
		return false // it is our copy
	}
	return s.Failover && !s.Synced && v.streamsFromOtherLeader() && v.Store.Cluster.Status.Slots[s.Name] != 0
}

// IsSlotSuperseded reports whether a slot that blocks the synchronization may be dropped, whoever
// created it: its consumer has advanced on the leader.
func (v *View) IsSlotSuperseded(s postgres.Slot) bool {
	return v.BlocksSlotSync(s) && postgres.LSN(v.Store.Cluster.Status.Slots[s.Name]) > s.Confirmed &&
		!s.Active && !v.Settings.Paused && !v.isIgnoredSlot(s)
}
