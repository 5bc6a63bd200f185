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
	From  string    // whom the member streamed from by its tag replicatefrom; "": the leader
}

// SlotOrderKey tells one order from another.
func SlotOrderKey(a EnsureSlots) string {
	key := JoinNames(a.Want) + ";" + JoinNames(a.Drop) + ";" + JoinNames(a.Free) + ";" + JoinNames(a.Adopt)
	for _, n := range a.Named {
		key += ";" + n.Name
	}
	return key
}

func ReplicateFrom(m *dcs.Member) string {
	from, _ := m.Data.Tags["replicatefrom"].(string)
	return from
}

// NeverStreams reports whether a member never streams. Those of the first release do, whatever their
// tag says.
func NeverStreams(m *dcs.Member) bool {
	return TagIsTrue(m.Data.Tags["nostream"]) && (m.Data.Tanist == "" || m.Data.TanistFormat >= dcs.MemberFormat)
}

// streamsHere reports whether a member whose tag replicatefrom is from streams from this node.
func (v *View) streamsHere(name, from string) bool {
	if l := v.Store.Cluster.Leader; l != nil && l.Name == name && !v.HoldsKey() {
		return false // the tag of a leader has no effect
	}
	if m := v.cascade(name, from); m != nil {
		return m.Name == v.Self.Name
	}
	return v.HoldsKey()
}

// KeepsAbsentSlot reports whether the slot of an absent member is still kept.
func (v *View) KeepsAbsentSlot(now time.Time, s AbsentSlot) bool {
	return v.Before(now, s.Since.Add(v.Settings.Slots.TTL))
}

// WantedMemberSlots lists the physical slots that this node has to keep for other members: first of those
// that are there, in case max_replication_slots does not suffice for all.
func (v *View) WantedMemberSlots(now time.Time) []string {
	if !v.Settings.Postgres.UseSlots {
		return nil
	}
	want := append(failsafeSlots(v), v.VoterSlots()...)
	for i := range v.Store.Cluster.Members {
		m := &v.Store.Cluster.Members[i]
		if m.Name != v.Self.Name && !NeverStreams(m) && v.streamsHere(m.Name, ReplicateFrom(m)) {
			want = append(want, postgres.SlotName(m.Name))
		}
	}
	slices.Sort(want)
	want = slices.Compact(want)
	for _, name := range slices.Sorted(maps.Keys(v.AbsentSlots)) {
		if s := v.AbsentSlots[name]; v.KeepsAbsentSlot(now, s) && v.streamsHere(name, s.From) && !slices.Contains(want, name) {
			want = append(want, name)
		}
	}
	return want
}

// mirrored are the slots that the leader keeps for members. A standby that may lead has them as
// well, no further than the leader's are: else the slot of a member that is away would begin with a
// failover, and the member would not find the log that it needs.
func mirrored(v *View) []string {
	st := &v.Store.Cluster.Status
	if !v.IsStandby() || v.HoldsKey() || !v.KeepsAllSlots() {
		return nil
	}
	var names []string
	for _, name := range st.RetainSlots {
		// Without a position to follow it would keep the log for ever.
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

// unusedHere reports whether nobody is expected to stream through a slot on this server: it only
// follows the leader's slot, or the position of a member that streams from a standby.
func unusedHere(v *View, slot string, named []postgres.NamedSlot, followed []string) bool {
	return (ContainsSlot(named, slot) || slices.Contains(followed, slot)) &&
		(v.Local.Obs.SQL.InRecovery || v.cascades(v.slotOwner(slot)))
}

// SlotOrder is what has to be done to the slots of this server.
func (v *View) SlotOrder(now time.Time) EnsureSlots {
	a := EnsureSlots{Want: v.WantedMemberSlots(now), Named: v.ConfiguredSlots()}
	followed := append(mirrored(v), cascadedSlots(now, v)...)
	a.Want = append(a.Want, fitting(v, slices.DeleteFunc(slices.Clone(followed), func(name string) bool {
		return slices.Contains(a.Want, name) || ContainsSlot(a.Named, name)
	}), a)...)
	a.Advance = advance(v, a, followed)
	for _, s := range v.Local.Obs.SQL.Slots {
		if adoptable(v, s, a.Named) {
			a.Adopt = append(a.Adopt, s.Name)
		}
		switch {
		case !s.Physical:
			if v.IsSlotObsolete(s) || v.IsSlotSuperseded(s) {
				a.Drop = append(a.Drop, s.Name)
				delete(a.Advance, s.Name)
			}
		case s.Active || !v.mayDrop(s):
			a.Leave = append(a.Leave, s.Name)
		case s.Lost():
			a.Drop = append(a.Drop, s.Name) // nobody can stream from it any more
			if _, away := v.AbsentSlots[s.Name]; away {
				a.Want = slices.DeleteFunc(a.Want, func(name string) bool { return name == s.Name })
			}
		case s.RestartLSN == 0 && unusedHere(v, s.Name, a.Named, followed):
			a.Drop = append(a.Drop, s.Name) // it keeps no WAL and cannot be advanced: it is made anew
		case s.HoldsRows && unusedHere(v, s.Name, a.Named, followed):
			a.Free = append(a.Free, s.Name) // its last user has left: the primary would keep these rows for ever
		case slices.Contains(a.Want, s.Name), ContainsSlot(a.Named, s.Name):
		case needed(now, v, s.Name):
			a.Leave = append(a.Leave, s.Name)
		default:
			a.Drop = append(a.Drop, s.Name)
		}
	}
	return a
}

// ignored reports whether a slot is left alone because the configuration says so.
func (v *View) ignored(s postgres.Slot) bool {
	return slices.ContainsFunc(v.Settings.Slots.Ignore, func(m settings.SlotMatcher) bool { return matches(m, s) })
}

// IsClusterSlot reports whether a slot is one of the cluster: it was made here, or has the name of a member
// that is, or was, in the cluster. All others belong to people and programs that we know nothing
// of.
func (v *View) IsClusterSlot(s postgres.Slot) bool {
	if _, away := v.AbsentSlots[s.Name]; away || s.Ours || s.Named {
		return true
	}
	return slices.ContainsFunc(v.Store.Cluster.Members, func(m dcs.Member) bool { return postgres.SlotName(m.Name) == s.Name })
}

// needed reports whether an existing slot of an absent member is kept although this node would not
// make it: it led when the member was there last, and may lead again.
func needed(now time.Time, v *View, name string) bool {
	if v.Settings.Tags.NoFailover && v.streamsFromOther() && !v.HoldsKey() {
		return false // it will not lead
	}
	s, away := v.AbsentSlots[name]
	return away && v.Settings.Postgres.UseSlots && v.KeepsAbsentSlot(now, s)
}

// ChangesSlots reports whether slots are to be made, adopted, dropped or freed.
func ChangesSlots(a EnsureSlots, have []postgres.Slot) bool {
	return len(a.Drop) > 0 || len(a.Free) > 0 || len(a.Adopt) > 0 || CreatesSlots(a, have)
}

// CreatesSlots reports whether a slot has to be made. One of another kind that has its name stays:
// slotNotices tells of it.
func CreatesSlots(a EnsureSlots, have []postgres.Slot) bool {
	there := func(name string) bool {
		return slices.ContainsFunc(have, func(s postgres.Slot) bool { return s.Name == name })
	}
	return slices.ContainsFunc(a.Want, func(name string) bool { return !there(name) }) ||
		slices.ContainsFunc(a.Named, func(n postgres.NamedSlot) bool { return !there(n.Name) })
}
