package state

import (
	"maps"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/postgres"
)

// FoldSlots records the slots that may be needed again: those of members whose key is gone, those
// that another leader kept, and those created here for a member that we have never seen. The slot
// of a removed member is not needed. was is the cluster of the previous read.
func FoldSlots(now time.Time, v *View, was *dcs.Cluster) {
	c, sql := &v.Store.Cluster, v.Local.Obs.SQL
	absent := maps.Clone(v.AbsentSlots)
	if absent == nil {
		absent = map[string]AbsentSlot{}
	}
	maps.DeleteFunc(absent, func(name string, s AbsentSlot) bool {
		return s.Since.IsZero() && sql != nil && sql.Slot(name) == nil // it was seen to be dropped
	})
	for i := range was.Members {
		if m := &was.Members[i]; !NeverStreams(m) {
			absent[postgres.SlotName(m.Name)] = AbsentSlot{Since: now, From: ReplicateFrom(m)}
		}
	}
	removed, newlyRemoved := removedSlots(c.Left, nil), removedSlots(c.Left, was.Left)
	for _, name := range inheritedSlots(v) {
		switch _, known := absent[name]; {
		case known:
		case slices.Contains(removed, name):
			absent[name] = AbsentSlot{}
		default:
			absent[name] = AbsentSlot{Since: now}
		}
	}
	for i := range c.Members {
		delete(absent, postgres.SlotName(c.Members[i].Name))
	}
	delete(absent, postgres.SlotName(v.Self.Name))
	maps.DeleteFunc(absent, func(name string, _ AbsentSlot) bool { return v.isAbsentKeepersSlot(name) })
	for name := range absent {
		// A permanent slot is dropped when it leaves the configuration. An older record of a
		// removal says nothing about a member that has used the slot since.
		if v.IsPermanentPhysicalSlot(name) || slices.Contains(newlyRemoved, name) {
			absent[name] = AbsentSlot{}
		}
	}
	if v.AbsentSlots = absent; len(absent) == 0 {
		v.AbsentSlots = nil
	}
}

// inheritedSlots are the members' slots that another leader keeps, or that are on our server.
func inheritedSlots(v *View) (names []string) {
	if !v.HoldsKey() { // else it is our own list
		names = slices.Clone(v.Store.Cluster.Status.RetainSlots)
	}
	if sql := v.Local.Obs.SQL; sql != nil {
		for _, s := range sql.Slots {
			if s.Ours {
				names = append(names, s.Name)
			}
		}
	}
	return names
}

// removedSlots are the slots of the members that an operator has removed, by the records in left
// that are not in except.
func removedSlots(left, except []dcs.Departure) (names []string) {
	for _, d := range left {
		isSame := func(e dcs.Departure) bool { return e.Removed && e.Name == d.Name && e.At.Equal(d.At) }
		if d.Removed && !slices.ContainsFunc(except, isSame) {
			names = append(names, postgres.SlotName(d.Name))
		}
	}
	return names
}

// foldEnsureSlotsBegun ends the retention of the slots that are dropped for good. Their entries
// stay until an observation lacks them: FoldSlots would take them for newly absent ones.
func foldEnsureSlotsBegun(v *View, a EnsureSlots) {
	v.Configured.Slots = SlotOrderKey(a)
	absent := maps.Clone(v.AbsentSlots)
	for _, name := range a.Drop {
		if _, away := absent[name]; away && !slices.Contains(a.Want, name) {
			absent[name] = AbsentSlot{}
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

// foldSlotRestart records since when it is our turn. Each standby before us gets the whole time for
// its restart, however long the queue is.
func foldSlotRestart(now time.Time, v *View) {
	switch since := &v.Internal.SlotRestart; {
	case v.Settings.Paused || slices.Contains(v.Settings.PausedMembers, v.Self.Name) || WhyNoSlotRestart(now, v) != "":
		*since = time.Time{}
	case since.IsZero() || SlotRestartAhead(v) != "":
		*since = now
	}
}
