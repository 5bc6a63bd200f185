package ha

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/postgres"
)

// SlotSettings say which replication slots there are, and for how long.
type SlotSettings struct {
	TTL       time.Duration   // member_slots_ttl: how long the slot of a member that is absent is kept; 0: not at all
	Permanent []PermanentSlot // slots, in the order of their names
	Ignore    []SlotMatcher   // ignore_slots: these are never dropped here
	Budget    int64           `json:",omitempty"` // how many bytes of WAL slots may keep before list warns; 0: only the disk counts
}

// AbsentSlot is the slot of a member that has no member key.
type AbsentSlot struct {
	Since time.Time // when that was noticed; zero: the slot is not kept for the member
	From  string    // whom the member streamed from by its tag replicatefrom; "": the leader
}

// key tells one order from another.
func (a EnsureSlots) key() string {
	key := joinNames(a.Want) + ";" + joinNames(a.Drop) + ";" + joinNames(a.Free) + ";" + joinNames(a.Adopt)
	for _, n := range a.Named {
		key += ";" + n.Name
	}
	return key
}

func replicateFrom(m *dcs.Member) string {
	from, _ := m.Data.Tags["replicatefrom"].(string)
	return from
}

// streamless reports whether a member never streams. Those of the first release do, whatever their tag says.
func streamless(m *dcs.Member) bool {
	return truthy(m.Data.Tags["nostream"]) && (m.Data.Tanist == "" || m.Data.TanistFormat >= dcs.MemberFormat)
}

// streamsHere reports whether a member whose tag replicatefrom is from streams from this node.
func (v *View) streamsHere(name, from string) bool {
	if l := v.Store.Cluster.Leader; l != nil && l.Name == name && !v.holds() {
		return false // the tag of a leader has no effect
	}
	if m := v.cascade(name, from); m != nil {
		return m.Name == v.Self.Name
	}
	return v.holds()
}

// kept reports whether the slot of an absent member is still kept.
func (v *View) kept(now time.Time, s AbsentSlot) bool {
	return v.before(now, s.Since.Add(v.Settings.Slots.TTL))
}

// wantSlots lists the physical slots that this node has to keep for other members: first of those that are there, in case max_replication_slots does not
// suffice for all.
func (v *View) wantSlots(now time.Time) []string {
	if !v.Settings.Postgres.UseSlots {
		return nil
	}
	want := append(v.failsafeSlots(), v.voterSlots()...)
	for i := range v.Store.Cluster.Members {
		m := &v.Store.Cluster.Members[i]
		if m.Name != v.Self.Name && !streamless(m) && v.streamsHere(m.Name, replicateFrom(m)) {
			want = append(want, postgres.SlotName(m.Name))
		}
	}
	slices.Sort(want)
	want = slices.Compact(want)
	for _, name := range slices.Sorted(maps.Keys(v.AbsentSlots)) {
		if s := v.AbsentSlots[name]; v.kept(now, s) && v.streamsHere(name, s.From) && !slices.Contains(want, name) {
			want = append(want, name)
		}
	}
	return want
}

// mirrored are the slots that the leader keeps for members. A standby that may lead has them as well, no further than the leader's are:
// else the slot of a member that is away would begin with a failover, and the member would not find the log that it needs.
func (v *View) mirrored() []string {
	st := &v.Store.Cluster.Status
	if !v.standby() || v.holds() || !v.keepsAllSlots() {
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
func (v *View) unusedHere(slot string, named []postgres.NamedSlot, followed []string) bool {
	return (isNamed(named, slot) || slices.Contains(followed, slot)) &&
		(v.Local.Obs.SQL.InRecovery || v.cascades(v.slotOwner(slot)))
}

// slotOrder is what has to be done to the slots of this server.
func (v *View) slotOrder(now time.Time) EnsureSlots {
	a := EnsureSlots{Want: v.wantSlots(now), Named: v.namedSlots()}
	followed := append(v.mirrored(), v.cascadedSlots(now)...)
	a.Want = append(a.Want, v.fitting(slices.DeleteFunc(slices.Clone(followed), func(name string) bool {
		return slices.Contains(a.Want, name) || isNamed(a.Named, name)
	}), a)...)
	a.Advance = v.advance(a, followed)
	for _, s := range v.Local.Obs.SQL.Slots {
		if v.adoptable(s, a.Named) {
			a.Adopt = append(a.Adopt, s.Name)
		}
		switch {
		case !s.Physical:
			if v.outlived(s) || v.superseded(s) {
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
		case s.RestartLSN == 0 && v.unusedHere(s.Name, a.Named, followed):
			a.Drop = append(a.Drop, s.Name) // it keeps no WAL and cannot be advanced: it is made anew
		case s.HoldsRows && v.unusedHere(s.Name, a.Named, followed):
			a.Free = append(a.Free, s.Name) // its last user has left: the primary would keep these rows for ever
		case slices.Contains(a.Want, s.Name), isNamed(a.Named, s.Name):
		case v.needed(now, s.Name):
			a.Leave = append(a.Leave, s.Name)
		default:
			a.Drop = append(a.Drop, s.Name)
		}
	}
	return a
}

// ignored reports whether a slot is left alone because the configuration says so.
func (v *View) ignored(s postgres.Slot) bool {
	return slices.ContainsFunc(v.Settings.Slots.Ignore, func(m SlotMatcher) bool { return m.matches(s) })
}

// ours reports whether a slot is one of the cluster: it was made here, or has the name of a member that is, or was, in the cluster. All others belong to
// people and programs that we know nothing of.
func (v *View) ours(s postgres.Slot) bool {
	if _, away := v.AbsentSlots[s.Name]; away || s.Ours || s.Named {
		return true
	}
	return slices.ContainsFunc(v.Store.Cluster.Members, func(m dcs.Member) bool { return postgres.SlotName(m.Name) == s.Name })
}

// needed reports whether an existing slot of an absent member is kept although this node would not make it: it led when the member was there last, and may
// lead again.
func (v *View) needed(now time.Time, name string) bool {
	if v.Settings.Tags.NoFailover && v.streamsFromOther() && !v.holds() {
		return false // it will not lead
	}
	s, away := v.AbsentSlots[name]
	return away && v.Settings.Postgres.UseSlots && v.kept(now, s)
}

// changes reports whether slots are to be made, adopted, dropped or freed.
func (a EnsureSlots) changes(have []postgres.Slot) bool {
	return len(a.Drop) > 0 || len(a.Free) > 0 || len(a.Adopt) > 0 || a.missing(have)
}

// missing reports whether a slot has to be made. One of another kind that has its name stays: slotNotices tells of it.
func (a EnsureSlots) missing(have []postgres.Slot) bool {
	there := func(name string) bool {
		return slices.ContainsFunc(have, func(s postgres.Slot) bool { return s.Name == name })
	}
	return slices.ContainsFunc(a.Want, func(name string) bool { return !there(name) }) ||
		slices.ContainsFunc(a.Named, func(n postgres.NamedSlot) bool { return !there(n.Name) })
}

// retainSlots lists the member slots that the next leader has to make as well, sorted. It leaves out
// those that the configuration names.
func (v *View) retainSlots(now time.Time) []string {
	if v.Settings.Slots.TTL == 0 || !v.Settings.Postgres.UseSlots {
		return []string{}
	}
	names := []string{}
	if !v.Settings.Tags.NoStream { // our last read may be older than our member key
		names = append(names, postgres.SlotName(v.Self.Name))
	}
	for i := range v.Store.Cluster.Members {
		if m := &v.Store.Cluster.Members[i]; !streamless(m) {
			names = append(names, postgres.SlotName(m.Name))
		}
	}
	for name, s := range v.AbsentSlots {
		if v.kept(now, s) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), v.permanentPhysical)
}

// SharedSlots are sentences about members of which only one can stream, as their replication slots have the same name.
func SharedSlots(members []dcs.Member) []string {
	var out []string
	first := map[string]string{}
	for _, m := range members {
		slot := postgres.SlotName(m.Name)
		if other, taken := first[slot]; taken {
			out = append(out, fmt.Sprintf("%s and %s have the same replication slot, %s: only one of them can stream; give the other one another name", other, m.Name, slot))
			continue
		}
		first[slot] = m.Name
	}
	return out
}

// slotNotices name the slots that nobody uses and that make the server keep more of its log than max_wal_size, and those that have a name of the
// configuration and are of another kind.
func (v *View) slotNotices() []string {
	sql := v.Local.Obs.SQL
	if sql == nil {
		return nil
	}
	out := slices.Concat(v.slotWarnings(), v.logicalNotices(), v.driftNotices())
	named := v.namedSlots()
	for _, s := range sql.Slots {
		for _, n := range named {
			if n.Name == s.Name && n.Physical() != s.Physical {
				out = append(out, "the replication slot "+s.Name+" is not of the configured type, and tanist did not create it: drop it, or rename the configured one")
			}
		}
		if s.Active || s.WALStatus != "extended" && s.WALStatus != "unreserved" {
			continue
		}
		who := "which tanist did not create, and leaves alone"
		if a := v.AbsentSlots[s.Name]; !a.Since.IsZero() {
			who = "of an absent member, until " + a.Since.Add(v.Settings.Slots.TTL).Format(time.RFC3339) + " (member_slots_ttl)"
		} else if isNamed(named, s.Name) {
			who = "which the configuration names"
		} else if v.ours(s) {
			who = "of a member that does not stream"
		}
		held := max(int64(sql.Position().LSN)-int64(s.RestartLSN), 0) >> 20
		out = append(out, fmt.Sprintf("%d MB of WAL are kept for the replication slot %s, %s; max_slot_wal_keep_size bounds that", held, s.Name, who))
	}
	return out
}
