package takeover

import (
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/nodeapi"
	"github.com/tanist-ha/tanist/postgres"
)

// The prefixes with which a leader marks in /status the logical slots that should survive it.
const (
	SyncedSlotPrefix = "synced:" // a failover slot, which PostgreSQL copies
	CopiedSlotPrefix = "copied:" // another one, which the agents copy
)

// TwoPhasePrefix and a slot's name are the key in /status of its flag two_phase, as 1 or 0. A
// leader that does not know the flag, or whose server cannot turn it off, publishes no 0.
const TwoPhasePrefix = "two_phase:"

// DiffersInPhases reports whether a standby's copy has another flag two_phase than the leader's
// slot, whose consumer has changed it. Without the flag, the copy would send a prepared transaction
// a second time, and the subscriber would wait for its own locks.
func DiffersInPhases(status dcs.Status, s postgres.Slot) bool {
	flag, isPublished := status.Slots[TwoPhasePrefix+s.Name]
	return isPublished && s.TwoPhase != (flag != 0)
}

// PublishedSlots are the names of the slots that have a mark in a status, sorted.
func PublishedSlots(status dcs.Status) []string {
	var names []string
	for key := range status.Slots {
		for _, mark := range []string{SyncedSlotPrefix, CopiedSlotPrefix} {
			if name, marked := strings.CutPrefix(key, mark); marked {
				names = append(names, name)
			}
		}
	}
	slices.Sort(names)
	return names
}

// MissingSlots lists those of the slots that the member is known not to have.
func MissingSlots(a *nodeapi.PeerAnswer, slots []string) []string {
	if a.LogicalSlots == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(slots), func(name string) bool {
		return slices.Contains(a.LogicalSlots, name)
	})
}
