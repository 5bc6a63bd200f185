package state

import (
	"maps"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/postgres"
)

// FoldSlots records the slots that may be needed again: those of members whose key is gone, those
// that another leader kept, and those created here for a member that we have never seen. was is the
// cluster of the previous read.
func FoldSlots(now time.Time, v *View, was *dcs.Cluster) {
	absent := maps.Clone(v.AbsentSlots)
	if absent == nil {
		absent = map[string]AbsentSlot{}
	}
	note := func(name, from string) {
		if _, known := absent[name]; !known {
			absent[name] = AbsentSlot{Since: now, From: from}
		}
	}
	for i := range was.Members {
		if m := &was.Members[i]; !NeverStreams(m) {
			note(postgres.SlotName(m.Name), ReplicateFrom(m))
		}
	}
	if !v.HoldsKey() { // else it is our own list
		for _, name := range v.Store.Cluster.Status.RetainSlots {
			note(name, "")
		}
	}
	if sql := v.Local.Obs.SQL; sql != nil {
		for _, s := range sql.Slots {
			if s.Ours {
				note(s.Name, "")
			}
		}
	}
	for i := range v.Store.Cluster.Members {
		delete(absent, postgres.SlotName(v.Store.Cluster.Members[i].Name))
	}
	delete(absent, postgres.SlotName(v.Self.Name))
	for name := range absent {
		if v.IsPermanentPhysicalSlot(name) { // it is dropped when it leaves the configuration
			absent[name] = AbsentSlot{}
		}
	}
	if v.AbsentSlots = absent; len(absent) == 0 {
		v.AbsentSlots = nil
	}
}

// foldEnsureSlotsBegun forgets the absent members whose slots are dropped for good. Otherwise their
// slots would be created again.
func foldEnsureSlotsBegun(v *View, a EnsureSlots) {
	v.Configured.Slots = SlotOrderKey(a)
	absent := maps.Clone(v.AbsentSlots)
	for _, name := range a.Drop {
		if !slices.Contains(a.Want, name) {
			delete(absent, name)
		}
	}
	v.AbsentSlots = absent
}

// fold records how an order has ended. After a first failure it is repeated soon, then once per
// loop.
func (e SlotsEnsured) fold(now time.Time, v *View) {
	c := &v.Configured
	c.SlotsAt = now
	if e.Fault == nil {
		c.SlotsFailed, c.SlotsProblem = false, ""
		return
	}
	// A single failure is usual when the server stops or is promoted.
	if c.SlotsFailed {
		c.SlotsProblem = e.Fault.Text
	} else {
		c.Slots, c.SlotsFailed = "", true
	}
}

// FoldSlotsObserved forgets a failure when nothing is left to do, as after a change of the
// configuration.
func FoldSlotsObserved(now time.Time, v *View) {
	c, sql := &v.Configured, v.Local.Obs.SQL
	if !c.SlotsFailed {
		return
	}
	if sql != nil {
		a := v.SlotOrder(now)
		busy := slices.ContainsFunc(sql.Slots, func(s postgres.Slot) bool { // the next attempt may be running
			return !s.Physical && s.Active && !s.Synced && (sql.InRecovery || s.Confirmed == 0)
		})
		if busy || ChangesSlots(a, sql.Slots) || len(a.Advance) > 0 {
			return
		}
	}
	c.SlotsFailed, c.SlotsProblem = false, ""
}
