package state

import (
	"github.com/tanist-ha/tanist/internal/cluster/takeover"
	"github.com/tanist-ha/tanist/postgres"
)

// Besides the positions in /status, a leader marks each logical slot that should survive it. A mark
// is a prefix and the slot's name, which is never a valid slot name. Its value is the incarnation
// of the leader key, because /status is the former leader's until the new one has written it.
const (
	SyncedSlotPrefix = takeover.SyncedSlotPrefix
	CopiedSlotPrefix = takeover.CopiedSlotPrefix
)

// SlotRestartPrefix and a slot's name are the key of the position from which its consumer needs
// WAL.
const SlotRestartPrefix = "restart:"

// SurvivingSlots are the logical slots of our primary that the next leader should have: those of
// the configuration, and the failover slots of applications.
func (v *View) SurvivingSlots() []postgres.Slot {
	sql := v.Local.Obs.SQL
	if sql == nil || sql.InRecovery {
		return nil
	}
	var lasting []postgres.Slot
	for _, s := range sql.Slots {
		usable := !s.Physical && !s.Lost() && s.Confirmed != 0
		if usable && (ContainsSlot(v.LogicalSlots(), s.Name) || s.Failover && !v.isIgnoredSlot(s)) {
			lasting = append(lasting, s)
		}
	}
	return lasting
}

// hasLeaderMark reports whether the present leader has given a slot that mark.
func (v *View) hasLeaderMark(mark, slot string) bool {
	by, marked := v.Store.Cluster.Status.Slots[mark+slot]
	return marked && by == uint64(leaderIncarnation(&v.Store.Cluster))
}

// leaderHasSlot reports whether the present leader is known to have a slot of our standby. Patroni
// and earlier releases write no marks: there it shows when the consumer has advanced.
func leaderHasSlot(v *View, s postgres.Slot) bool {
	return v.hasLeaderMark(SyncedSlotPrefix, s.Name) || v.hasLeaderMark(CopiedSlotPrefix, s.Name) ||
		postgres.LSN(v.Store.Cluster.Status.Slots[s.Name]) > s.Confirmed
}
