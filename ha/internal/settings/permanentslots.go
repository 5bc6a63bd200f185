package settings

import "github.com/tanist-ha/tanist/postgres"

// PermanentSlot is a slot that the configuration names: it is there whether somebody uses it or
// not.
type PermanentSlot struct {
	postgres.NamedSlot
	ClusterType string `json:",omitempty"` // "primary" or "standby": only in a cluster of that kind
}

// SlotMatcher names slots that are left alone: those that match all its fields; "" matches
// anything.
type SlotMatcher struct {
	Name     string `json:",omitempty"`
	Type     string `json:",omitempty"` // "physical" or "logical"
	Database string `json:",omitempty"`
	Plugin   string `json:",omitempty"`
}

// Words of the configuration.
const (
	PhysicalSlot = "physical"
	LogicalSlot  = "logical"
	ofPrimary    = "primary"
	OfStandby    = "standby"
)
