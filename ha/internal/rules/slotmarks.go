package rules

import "github.com/tanist-ha/tanist/ha/internal/state"

// markSlots adds the marks to the positions of /status.
func markSlots(v *state.View, positions map[string]uint64) {
	for _, s := range v.LastingSlots() {
		mark := state.CopiedSlot
		if s.Failover {
			mark = state.SyncedSlot
		}
		positions[mark+s.Name] = uint64(v.Lease.Leader.Created)
		if s.RestartLSN != 0 && state.IsNamed(v.LogicalSlots(), s.Name) {
			positions[state.RestartOfSlot+s.Name] = uint64(s.RestartLSN)
		}
	}
}
