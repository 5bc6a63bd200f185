package ha

import (
	"slices"

	"github.com/tanist-ha/tanist/postgres"
)

// PermanentSlot is a slot that the configuration names: it is there whether somebody uses it or not.
type PermanentSlot struct {
	postgres.NamedSlot
	ClusterType string `json:",omitempty"` // "primary" or "standby": only in a cluster of that kind
}

// SlotMatcher names slots that are left alone: those that match all its fields; "" matches anything.
type SlotMatcher struct {
	Name     string `json:",omitempty"`
	Type     string `json:",omitempty"` // "physical" or "logical"
	Database string `json:",omitempty"`
	Plugin   string `json:",omitempty"`
}

// Words of the configuration.
const (
	physicalSlot = "physical"
	logicalSlot  = "logical"
	ofPrimary    = "primary"
	ofStandby    = "standby"
)

func (m SlotMatcher) matches(s postgres.Slot) bool {
	kind := logicalSlot
	if s.Physical {
		kind = physicalSlot
	}
	same := func(asked, is string) bool { return asked == "" || asked == is }
	return m != SlotMatcher{} && same(m.Name, s.Name) && same(m.Type, kind) && same(m.Database, s.Database) && same(m.Plugin, s.Plugin)
}

// namedSlots are the slots of the configuration that this server has to have. A standby has them as well, so that its log reaches back far enough when it
// is promoted; one that never is needs none. A member has no slot for itself.
func (v *View) namedSlots() []postgres.NamedSlot {
	if !v.Settings.Postgres.UseSlots || v.Settings.Tags.NoFailover && !v.holds() {
		return nil
	}
	var named []postgres.NamedSlot
	for _, p := range v.Settings.Slots.Permanent {
		if v.physicalHere(p) && p.Name != postgres.SlotName(v.Self.Name) {
			named = append(named, p.NamedSlot)
		}
	}
	return append(named, v.logicalHere()...)
}

// physicalHere reports whether a slot of the configuration is a physical one of our kind of cluster.
func (v *View) physicalHere(p PermanentSlot) bool {
	return p.Physical() && (p.ClusterType == "" || (p.ClusterType == ofStandby) == v.Settings.StandbyCluster)
}

// permanentPhysical reports whether the configuration asks for a physical slot of that name.
func (v *View) permanentPhysical(slot string) bool {
	return slices.ContainsFunc(v.Settings.Slots.Permanent,
		func(p PermanentSlot) bool { return p.Name == slot && v.physicalHere(p) })
}

func isNamed(named []postgres.NamedSlot, slot string) bool {
	return slices.ContainsFunc(named, func(n postgres.NamedSlot) bool { return n.Name == slot })
}

// adoptable reports whether a slot that is not ours yet is one that the configuration names: Patroni,
// a consumer or PostgreSQL's synchronization may have made it. named are the slots of namedSlots.
func (v *View) adoptable(s postgres.Slot, named []postgres.NamedSlot) bool {
	switch {
	case s.Named:
		return false
	case s.Physical:
		return slices.Contains(named, postgres.NamedSlot{Name: s.Name})
	case s.Synced:
		return isNamed(v.logicalSlots(), s.Name)
	case s.Confirmed == 0:
		return false // it is being created
	}
	return slices.Contains(v.logicalSlots(), postgres.NamedSlot{Name: s.Name, Database: s.Database, Plugin: s.Plugin})
}

// fewestAdvance is how much log the slot of a member lets go of at once on a standby. PostgreSQL removes whole files, so that less is of no
// use, and an idle cluster costs nothing.
const fewestAdvance = 16 << 20

// slotTarget is how far an unused slot may go; 0: it stays. A standby follows the leader's slot. A
// leader follows the member, if that may stream from another server.
func (v *View) slotTarget(s postgres.Slot) postgres.LSN {
	sql := v.Local.Obs.SQL
	end := sql.Replayed
	if !sql.InRecovery {
		end = sql.Flush
	}
	return min(max(v.leadersPosition(s.Name), v.memberReached(v.followedMember(s))), end)
}

// advance says how far the unused slots of an order go. followed are the slots of members that do not
// stream from this server.
func (v *View) advance(a EnsureSlots, followed []string) map[string]postgres.LSN {
	to := map[string]postgres.LSN{}
	for _, s := range v.Local.Obs.SQL.Slots {
		if s.Active || s.Lost() || s.Physical && s.RestartLSN == 0 {
			continue
		}
		reached, at := v.slotTarget(s), s.RestartLSN
		follows := isNamed(a.Named, s.Name) || v.atTheTop() && slices.Contains(a.Want, s.Name) ||
			slices.Contains(followed, s.Name) && (s.HoldsRows || at+fewestAdvance <= reached)
		if !s.Physical {
			at, follows = s.Confirmed, s.Named && !s.Synced && isNamed(v.logicalSlots(), s.Name)
		}
		if follows && at < reached {
			to[s.Name] = reached
		}
	}
	if len(to) == 0 {
		return nil
	}
	return to
}

// slotPositions are what the standbys advance their own slots by: those of members, which retained lists, and those of the configuration.
// Failover slots are among them for superseded. all says that members of another kind read them, too.
func (v *View) slotPositions(all bool, retained []string) map[string]uint64 {
	sql, at := v.Local.Obs.SQL, map[string]uint64{}
	wanted := func(name string) bool {
		return all || slices.Contains(retained, name) ||
			slices.ContainsFunc(v.Settings.Slots.Permanent, func(p PermanentSlot) bool { return p.Name == name })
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
	v.markSlots(at)
	for _, s := range v.logicalSlots() {
		if v.stranded(s.Name) { // the next leader, and the next run of this agent, have to know
			at[lostSlot+s.Name] = v.lastSeen(s.Name)
		}
	}
	if own := postgres.SlotName(v.Self.Name); wanted(own) { // it is for our time as a standby
		at[own] = uint64(sql.Position().LSN)
	}
	return at
}

// mayDrop reports whether a slot was made here and may go. In maintenance mode none goes; nor does one of the configuration while that cannot be read.
func (v *View) mayDrop(s postgres.Slot) bool {
	c := &v.Store.Cluster
	return !v.Settings.Paused && v.ours(s) && !v.ignored(s) && (!s.Named || v.Store.Known && c.Config != nil && v.ConfigRefused == "")
}
