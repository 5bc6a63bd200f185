package ha

import (
	"fmt"
	"slices"

	"github.com/tanist-ha/tanist/postgres"
)

// Logical slots of the configuration are made on the primary. The standbys have copies, and a consumer goes on at the next primary. Where there was none, the next
// leader does not make the slot anew: it would lack what was written in between, and nothing would tell the consumer so.

// syncsSlots is the first version whose standbys copy logical slots by themselves (sync_replication_slots).
const syncsSlots = 170000

// logicalSlots are those of the configuration.
func (v *View) logicalSlots() []postgres.NamedSlot {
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

// decodes reports whether the log is to hold what logical slots need.
// A mistyped wal_level leaves the server with the one before, so its slots are still looked after.
func (v *View) decodes() bool {
	s := &v.Settings.Postgres
	return s.Controlled["wal_level"] == "logical" || slices.Contains(s.Mistyped, "wal_level")
}

// levelChanges reports whether the server gets another wal_level at its next start.
func (v *View) levelChanges() bool {
	_, changes := v.Local.Obs.PendingRestart["wal_level"]
	return changes
}

// copiesSlots reports whether our server, while it is a standby, is to have copies of the leader's
// logical slots.
func (v *View) copiesSlots() bool {
	t := v.Settings.Tags
	wanted := len(v.logicalSlots()) > 0 && !t.NoFailover || t.ReplicateFrom == "" && v.hasSyncedCopies()
	if !wanted || !v.decodes() {
		return false
	}
	obstacle, _ := v.copyObstacle()
	return obstacle == ""
}

// hasSyncedCopies reports whether PostgreSQL has copied slots to our standby on our behalf. Only the synchronization can move or drop them,
// so it stays on when the configuration no longer asks for them.
func (v *View) hasSyncedCopies() bool {
	sql := v.Local.Obs.SQL
	return sql != nil && sql.InRecovery && v.Settings.Postgres.Parameter(postgres.RoleReplica, "sync_replication_slots") == "" &&
		slices.ContainsFunc(sql.Slots, func(s postgres.Slot) bool { return s.Synced })
}

// lostSlot stands in /status before the name of a slot that an earlier leader had and the present one has not. No slot can be called so.
const lostSlot = "lost:"

// lastSeen is how far the consumer of a slot had come under a leader before us, by the /status that it has left; 0: there was no such slot.
func (v *View) lastSeen(slot string) uint64 {
	at := v.Store.Cluster.Status.Slots
	return max(at[slot], at[lostSlot+slot])
}

// stranded reports whether a slot was on a leader before us, and is not here.
func (v *View) stranded(slot string) bool {
	return v.lastSeen(slot) != 0 && v.Local.Obs.SQL.Slot(slot) == nil
}

// logicalHere are the logical slots that this server has to have by our doing.
func (v *View) logicalHere() []postgres.NamedSlot {
	if v.Local.Obs.SQL.InRecovery || !v.decodes() || v.levelChanges() {
		return nil
	}
	var here []postgres.NamedSlot
	for _, s := range v.logicalSlots() {
		if !v.stranded(s.Name) {
			here = append(here, s)
		}
	}
	return here
}

// outlived reports whether a logical slot of ours is of no use any more: the configuration does not
// name it, or it is on a standby that cannot keep it as a copy. There it would keep WAL for ever.
// One that was lost stays on a primary: its consumer has to learn of that.
func (v *View) outlived(s postgres.Slot) bool {
	sql := v.Local.Obs.SQL
	switch {
	case s.Active || !s.Named || s.Synced && sql.InRecovery || !v.mayDrop(s):
		return false
	case !isNamed(v.logicalSlots(), s.Name):
		return true
	case !sql.InRecovery:
		return false
	case s.Lost():
		return true
	case v.copiesAllSlots(), v.copiesSlots() && !s.Failover && !v.leaderMarks(syncedSlot, s.Name):
		return false // a copy that we advance
	}
	return v.streamsFromOther() && v.leaderHas(s) // otherwise it may be the only one
}

// streamsFromOther reports whether our standby follows another leader. Until then it may be elected, and its slots may be the only ones.
func (v *View) streamsFromOther() bool {
	return (v.other() != nil || v.Settings.StandbyCluster) && v.Local.Obs.SQL.Replication() == "streaming"
}

// blocksSync reports whether s is the original of a failover slot that the leader has taken over. PostgreSQL leaves it on a former primary,
// where it keeps WAL for ever, and copies no slot to that standby while it is there.
func (v *View) blocksSync(s postgres.Slot) bool {
	if v.copiesAllSlots() && isNamed(v.logicalSlots(), s.Name) {
		return false // it is our copy
	}
	return s.Failover && !s.Synced && v.streamsFromOther() && v.Store.Cluster.Status.Slots[s.Name] != 0
}

// superseded reports whether such an original may go, whoever has made it: its consumer has read on at the leader.
func (v *View) superseded(s postgres.Slot) bool {
	return v.blocksSync(s) && postgres.LSN(v.Store.Cluster.Status.Slots[s.Name]) > s.Confirmed &&
		!s.Active && !v.Settings.Paused && !v.ignored(s)
}

// driftNotices name logical slots that are wrong and stay, as their consumers would lose their positions.
func (v *View) driftNotices() []string {
	sql := v.Local.Obs.SQL
	var out []string
	for _, s := range sql.Slots {
		if v.blocksSync(s) && !v.superseded(s) && !v.outlived(s) {
			out = append(out, "PostgreSQL copies no logical slots to this standby while it has "+s.Name+" from its time as primary: drop it here")
		}
	}
	for _, want := range v.logicalSlots() {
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
func (v *View) logicalNotices() []string {
	slots, sql := v.logicalSlots(), v.Local.Obs.SQL
	for _, s := range sql.Slots {
		if !s.Physical && v.levelChanges() && !v.decodes() {
			return []string{"do not restart this server yet: with the new wal_level PostgreSQL does not start while there is a logical slot, such as " + s.Name}
		}
	}
	if len(slots) == 0 || sql.InRecovery {
		return nil
	}
	if !v.decodes() || v.levelChanges() {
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
