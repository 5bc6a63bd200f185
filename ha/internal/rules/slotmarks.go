package rules

import "github.com/tanist-ha/tanist/ha/internal/state"

// markSlots adds the marks to the positions of /status.
func markSlots(v *state.View, positions map[string]uint64) {
	for _, s := range v.SurvivingSlots() {
		mark := state.CopiedSlotPrefix
		if s.Failover {
			mark = state.SyncedSlotPrefix
		}
		positions[mark+s.Name] = uint64(v.Lease.Leader.Created)
		if s.RestartLSN != 0 && state.ContainsSlot(v.LogicalSlots(), s.Name) {
			positions[state.SlotRestartPrefix+s.Name] = uint64(s.RestartLSN)
		}
	}
}
