package rules

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/internal/cluster/slotloss"
)

// lacksSlots says why a request cannot go to the member that gave this answer; "": it can.
func lacksSlots(v *state.View, f *dcs.Failover, a *state.PeerAnswer) string {
	if !v.SwitchoverNeedsSlots(f) {
		return ""
	}
	return slotloss.Refusal(state.SlotsMissingOn(a, v.SurvivingSlotNames()))
}

// patienceForHeir is how long a better standby is waited for when one has all WAL already. A slot
// is worth more than a priority.
func patienceForHeir(v *state.View) time.Duration {
	if v.SlotsLostWith(v.Handover.Reached) > 0 {
		return time.Second
	}
	return heirMoment
}

// advantage says why a member is preferred to the one that has all WAL, as it reads after "which
// has".
func advantage(v *state.View, member string) string {
	if v.SlotsLostWith(member) < v.SlotsLostWith(v.Handover.Reached) {
		return "perhaps more of the logical slots"
	}
	return "a higher failover_priority"
}
