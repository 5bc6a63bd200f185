package state

import (
	"maps"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/postgres"
)

// AbsentSlot is the slot of a member that has no member key.
type AbsentSlot struct {
	Since time.Time // when that was noticed; zero: the slot is not kept for the member
	From  string    // the member's tag replicatefrom; empty if it streamed from the leader
}

// SlotOrderKey returns a string that identifies the work in a, to detect a repeated request.
func SlotOrderKey(a EnsureSlots) string {
	key := JoinNames(a.Want) + ";" + JoinNames(a.Drop) + ";" + JoinNames(a.Free) + ";" + JoinNames(a.Adopt)
	for _, n := range a.Named {
		key += ";" + n.Name
	}
	return key
}

// streamsHere reports whether a member whose tag replicatefrom is from streams from this node.
func (v *View) streamsHere(name, from string) bool {
	if l := v.Store.Cluster.Leader; l != nil && l.Name == name && !v.HoldsKey() {
		return false // the tag of a leader has no effect
	}
	if m := v.cascadeUpstreamOf(name, from); m != nil {
		return m.Name == v.Self.Name
	}
	return v.HoldsKey()
}

// KeepsAbsentSlot reports whether the slot of an absent member is still kept.
func (v *View) KeepsAbsentSlot(now time.Time, s AbsentSlot) bool {
	return v.Before(now, s.Since.Add(v.Settings.Slots.TTL))
}

// WantedMemberSlots lists the physical slots that this node must keep for other members. Present
// members come first, in case max_replication_slots is too small for all.
func (v *View) WantedMemberSlots(now time.Time) []string {
	if !v.Settings.Postgres.UseSlots {
		return nil
	}
	want := append(slotsOfFailsafeMembers(v), v.VoterSlots()...)
	for i := range v.Store.Cluster.Members {
		m := &v.Store.Cluster.Members[i]
		if m.Name != v.Self.Name && !NeverStreams(m) && v.streamsHere(m.Name, ReplicateFrom(m)) {
			want = append(want, postgres.SlotName(m.Name))
		}
	}
	slices.Sort(want)
	want = slices.Compact(want)
	want = slices.DeleteFunc(want, v.isAbsentKeepersSlot)
	for _, name := range slices.Sorted(maps.Keys(v.AbsentSlots)) {
		s := v.AbsentSlots[name]
		if v.KeepsAbsentSlot(now, s) && v.streamsHere(name, s.From) && !slices.Contains(want, name) {
			want = append(want, name)
		}
	}
	return want
}

// KeptMemberSlots lists the slots that a leader keeps for members, including cascaded standbys.
func KeptMemberSlots(now time.Time, v *View) []string {
	return append(v.WantedMemberSlots(now), cascadedSlots(now, v)...)
}

// mirroredSlots are the slots that the leader keeps for members. A standby that may lead has them
// too, and advances them no further than the leader's. Otherwise the slot of an absent member would
// begin at a failover, and the member would not find the WAL that it needs.
func mirroredSlots(v *View) []string {
	st := &v.Store.Cluster.Status
	if !v.IsStandby() || v.HoldsKey() || !v.KeepsAllSlots() {
		return nil
	}
	var names []string
	for _, name := range st.RetainSlots {
		// Without a position to follow it would keep WAL forever.
		if st.Slots[name] != 0 && name != postgres.SlotName(v.Self.Name) {
			names = append(names, name)
		}
	}
	// A new leader publishes a slot only after it has made it. Until then ours may be the only one.
	for _, s := range v.Local.Obs.SQL.Slots {
		if s.Physical && !slices.Contains(names, s.Name) && v.slotOwner(s.Name) != nil {
			names = append(names, s.Name)
		}
	}
	return names
}

// isUnusedSlot reports whether no member is expected to stream through a slot on this server. It
// only follows the leader's slot, or the position of a member that streams from a standby.
func isUnusedSlot(v *View, slot string, named []postgres.NamedSlot, followed []string) bool {
	return (ContainsSlot(named, slot) || slices.Contains(followed, slot)) &&
		(v.Local.Obs.SQL.InRecovery || v.streamsFromStandby(v.slotOwner(slot)))
}

// SlotOrder is what has to be done to the slots of this server.
func (v *View) SlotOrder(now time.Time) EnsureSlots {
	a := EnsureSlots{Want: v.WantedMemberSlots(now), Named: v.ConfiguredSlots()}
	followed := append(mirroredSlots(v), cascadedSlots(now, v)...)
	a.Want = append(a.Want, slotsWithinLimit(v, slices.DeleteFunc(slices.Clone(followed), func(name string) bool {
		return slices.Contains(a.Want, name) || ContainsSlot(a.Named, name)
	}), a)...)
	a.Advance = slotAdvances(v, a, followed)
	for _, s := range v.Local.Obs.SQL.Slots {
		if isAdoptableSlot(v, s, a.Named) {
			a.Adopt = append(a.Adopt, s.Name)
		}
		switch {
		case !s.Physical:
			if v.IsSlotObsolete(s) || v.IsSlotSuperseded(s) {
				a.Drop = append(a.Drop, s.Name)
				delete(a.Advance, s.Name)
			}
		case s.Active || !v.mayDropSlot(s):
			a.Leave = append(a.Leave, s.Name)
		case s.Lost():
			a.Drop = append(a.Drop, s.Name) // nobody can stream from it any more
			if _, away := v.AbsentSlots[s.Name]; away {
				a.Want = slices.DeleteFunc(a.Want, func(name string) bool { return name == s.Name })
			}
		case s.RestartLSN == 0 && isUnusedSlot(v, s.Name, a.Named, followed):
			a.Drop = append(a.Drop, s.Name) // it keeps no WAL and cannot be advanced: it is made anew
		case s.HoldsRows && isUnusedSlot(v, s.Name, a.Named, followed):
			a.Free = append(a.Free, s.Name) // unused now, but the primary would keep its rows forever
		case slices.Contains(a.Want, s.Name), ContainsSlot(a.Named, s.Name):
		case retainsSlotForFailover(now, v, s.Name), v.KeepsSlotAfterDemotion(s.Name):
			a.Leave = append(a.Leave, s.Name)
		default:
			a.Drop = append(a.Drop, s.Name)
		}
	}
	return a
}

// isIgnoredSlot reports whether a slot is left alone because the configuration says so.
func (v *View) isIgnoredSlot(s postgres.Slot) bool {
	return slices.ContainsFunc(v.Settings.Slots.Ignore, func(m settings.SlotMatcher) bool { return matchesSlot(m, s) })
}

// IsClusterSlot reports whether a slot belongs to the cluster: it was created here, or has the name
// of a present or former member. All other slots belong to users and programs unknown to us.
func (v *View) IsClusterSlot(s postgres.Slot) bool {
	if _, away := v.AbsentSlots[s.Name]; away || s.Ours || s.Named {
		return true
	}
	return slices.ContainsFunc(v.Store.Cluster.Members, func(m dcs.Member) bool {
		return postgres.SlotName(m.Name) == s.Name
	})
}

// retainsSlotForFailover reports whether an existing slot of an absent member is kept although this
// node would not create it: it led when the member was last present, and may lead again.
func retainsSlotForFailover(now time.Time, v *View, name string) bool {
	if v.Settings.Tags.NoFailover && v.streamsFromOtherLeader() && !v.HoldsKey() {
		return false // it will not lead
	}
	s, away := v.AbsentSlots[name]
	return away && v.Settings.Postgres.UseSlots && v.KeepsAbsentSlot(now, s)
}

// ChangesSlots reports whether slots are to be made, adopted, dropped or freed.
func ChangesSlots(a EnsureSlots, have []postgres.Slot) bool {
	return len(a.Drop) > 0 || len(a.Free) > 0 || len(a.Adopt) > 0 || CreatesSlots(a, have)
}

// CreatesSlots reports whether a slot must be created. A slot of another kind with the same name
// stays, and is reported in a notice.
func CreatesSlots(a EnsureSlots, have []postgres.Slot) bool {
	there := func(name string) bool {
		return slices.ContainsFunc(have, func(s postgres.Slot) bool { return s.Name == name })
	}
	return slices.ContainsFunc(a.Want, func(name string) bool { return !there(name) }) ||
		slices.ContainsFunc(a.Named, func(n postgres.NamedSlot) bool { return !there(n.Name) })
}
