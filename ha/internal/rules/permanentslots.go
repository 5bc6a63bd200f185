package rules

import (
	"slices"

	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// slotPositions are what the standbys advance their own slots by: those of members, which retained
// lists, and those of the configuration. Failover slots are among them for superseded. all says
// that members of another kind read them, too.
func slotPositions(v *state.View, all bool, retained []string) map[string]uint64 {
	sql, at := v.Local.Obs.SQL, map[string]uint64{}
	wanted := func(name string) bool {
		return all || slices.Contains(retained, name) ||
			slices.ContainsFunc(v.Settings.Slots.Permanent, func(p settings.PermanentSlot) bool { return p.Name == name })
	}
	for _, s := range sql.Slots {
		switch {
		case !wanted(s.Name) && (!s.Failover || sql.InRecovery):
		case s.Physical && s.RestartLSN != 0:
			at[s.Name] = uint64(s.RestartLSN)
		case s.Confirmed != 0:
			at[s.Name] = uint64(s.Confirmed)
		}
	}
	markSlots(v, at)
	for _, s := range v.LogicalSlots() {
		if v.IsSlotMissingHere(s.Name) { // the next leader, and the next run of this agent, have to know
			at[state.LostSlotPrefix+s.Name] = v.FormerSlotPosition(s.Name)
		}
	}
	if own := postgres.SlotName(v.Self.Name); wanted(own) { // it is for our time as a standby
		at[own] = uint64(sql.Position().LSN)
	}
	return at
}
