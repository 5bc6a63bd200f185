package takeover

import (
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/nodeapi"
)

// The prefixes with which a leader marks in /status the logical slots that should survive it.
const (
	SyncedSlotPrefix = "synced:" // a failover slot, which PostgreSQL copies
	CopiedSlotPrefix = "copied:" // another one, which the agents copy
)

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
