package state

import (
	"slices"

	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/postgres"
)

func matches(m settings.SlotMatcher, s postgres.Slot) bool {
	kind := settings.LogicalSlot
	if s.Physical {
		kind = settings.PhysicalSlot
	}
	same := func(asked, is string) bool { return asked == "" || asked == is }
	return m != settings.SlotMatcher{} && same(m.Name, s.Name) && same(m.Type, kind) && same(m.Database, s.Database) && same(m.Plugin, s.Plugin)
}

// ConfiguredSlots are the slots of the configuration that this server has to have. A standby has them as
// well, so that its log reaches back far enough when it is promoted; one that never is needs none.
// A member has no slot for itself.
func (v *View) ConfiguredSlots() []postgres.NamedSlot {
	if !v.Settings.Postgres.UseSlots || v.Settings.Tags.NoFailover && !v.HoldsKey() {
		return nil
	}
	var named []postgres.NamedSlot
	for _, p := range v.Settings.Slots.Permanent {
		if v.physicalHere(p) && p.Name != postgres.SlotName(v.Self.Name) {
			named = append(named, p.NamedSlot)
		}
	}
	return append(named, logicalHere(v)...)
}

// physicalHere reports whether a slot of the configuration is a physical one of our kind of
// cluster.
func (v *View) physicalHere(p settings.PermanentSlot) bool {
	return p.Physical() && (p.ClusterType == "" || (p.ClusterType == settings.OfStandby) == v.Settings.StandbyCluster)
}

// IsPermanentPhysicalSlot reports whether the configuration asks for a physical slot of that name.
func (v *View) IsPermanentPhysicalSlot(slot string) bool {
	return slices.ContainsFunc(v.Settings.Slots.Permanent,
		func(p settings.PermanentSlot) bool { return p.Name == slot && v.physicalHere(p) })
}

func ContainsSlot(named []postgres.NamedSlot, slot string) bool {
	return slices.ContainsFunc(named, func(n postgres.NamedSlot) bool { return n.Name == slot })
}

// adoptable reports whether a slot that is not ours yet is one that the configuration names:
// Patroni, a consumer or PostgreSQL's synchronization may have made it. named are the slots of
// namedSlots.
func adoptable(v *View, s postgres.Slot, named []postgres.NamedSlot) bool {
	switch {
	case s.Named:
		return false
	case s.Physical:
		return slices.Contains(named, postgres.NamedSlot{Name: s.Name})
	case s.Synced:
		return ContainsSlot(v.LogicalSlots(), s.Name)
	case s.Confirmed == 0:
		return false // it is being created
	}
	return slices.Contains(v.LogicalSlots(), postgres.NamedSlot{Name: s.Name, Database: s.Database, Plugin: s.Plugin})
}

// fewestAdvance is how much log the slot of a member lets go of at once on a standby. PostgreSQL
// removes whole files, so that less is of no use, and an idle cluster costs nothing.
const fewestAdvance = 16 << 20

// slotTarget is how far an unused slot may go; 0: it stays. A standby follows the leader's slot. A
// leader follows the member, if that may stream from another server.
func slotTarget(v *View, s postgres.Slot) postgres.LSN {
	sql := v.Local.Obs.SQL
	end := sql.Replayed
	if !sql.InRecovery {
		end = sql.Flush
	}
	return min(max(v.leadersPosition(s.Name), memberReached(v, v.FollowedMember(s))), end)
}

// advance says how far the unused slots of an order go. followed are the slots of members that do
// not stream from this server.
func advance(v *View, a EnsureSlots, followed []string) map[string]postgres.LSN {
	to := map[string]postgres.LSN{}
	for _, s := range v.Local.Obs.SQL.Slots {
		if s.Active || s.Lost() || s.Physical && s.RestartLSN == 0 {
			continue
		}
		reached, at := slotTarget(v, s), s.RestartLSN
		follows := ContainsSlot(a.Named, s.Name) || v.IsReplicationRoot() && slices.Contains(a.Want, s.Name) ||
			slices.Contains(followed, s.Name) && (s.HoldsRows || at+fewestAdvance <= reached)
		if !s.Physical {
			at, follows = s.Confirmed, s.Named && !s.Synced && ContainsSlot(v.LogicalSlots(), s.Name)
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

// mayDrop reports whether a slot was made here and may go. In maintenance mode none goes; nor does
// one of the configuration while that cannot be read.
func (v *View) mayDrop(s postgres.Slot) bool {
	c := &v.Store.Cluster
	return !v.Settings.Paused && v.IsClusterSlot(s) && !v.ignored(s) && (!s.Named || v.Store.Known && c.Config != nil && v.ConfigRefused == "")
}
