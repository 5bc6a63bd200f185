package state

import (
	"slices"

	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/postgres"
)

func matchesSlot(m settings.SlotMatcher, s postgres.Slot) bool {
	kind := settings.LogicalSlot
	if s.Physical {
		kind = settings.PhysicalSlot
	}
	same := func(asked, is string) bool { return asked == "" || asked == is }
	return m != settings.SlotMatcher{} &&
		same(m.Name, s.Name) && same(m.Type, kind) && same(m.Database, s.Database) && same(m.Plugin, s.Plugin)
}

// ConfiguredSlots are the slots of the configuration that this server must have. A standby has them
// too, so that its WAL reaches back far enough when it is promoted. One that is never promoted
// needs none. A member has no slot for itself.
func (v *View) ConfiguredSlots() []postgres.NamedSlot {
	if !v.Settings.Postgres.UseSlots || v.Settings.Tags.NoFailover && !v.HoldsKey() {
		return nil
	}
	var named []postgres.NamedSlot
	for _, p := range v.Settings.Slots.Permanent {
		if v.isPhysicalForClusterType(p) && p.Name != postgres.SlotName(v.Self.Name) {
			named = append(named, p.NamedSlot)
		}
	}
	return append(named, wantedLogicalSlots(v)...)
}

// isPhysicalForClusterType reports whether a slot of the configuration is physical and applies to
// our type of cluster.
func (v *View) isPhysicalForClusterType(p settings.PermanentSlot) bool {
	return p.Physical() && (p.ClusterType == "" || (p.ClusterType == settings.OfStandby) == v.Settings.StandbyCluster)
}

// IsPermanentPhysicalSlot reports whether the configuration asks for a physical slot of that name.
func (v *View) IsPermanentPhysicalSlot(slot string) bool {
	return slices.ContainsFunc(v.Settings.Slots.Permanent,
		func(p settings.PermanentSlot) bool { return p.Name == slot && v.isPhysicalForClusterType(p) })
}

// KeepsSlotAfterDemotion reports whether a slot with cluster_type primary stays in a standby
// cluster. Its consumer may be the cluster that is promoted next, and may lack the end of our WAL.
// The leader keeps it until its source has all of that, and the others as long as the leader does.
// A cluster without a host hands its WAL over through the archive.
func (v *View) KeepsSlotAfterDemotion(slot string) bool {
	isOfPrimary := func(p settings.PermanentSlot) bool {
		return p.Name == slot && p.Physical() && !v.isPhysicalForClusterType(p)
	}
	switch {
	case !v.Settings.StandbyCluster || !v.Settings.Postgres.UseSlots || v.RemotePrimary() == nil,
		!slices.ContainsFunc(v.Settings.Slots.Permanent, isOfPrimary):
		return false
	case v.IsReplicationRoot():
		return !v.remoteHasOurWAL()
	}
	return v.Store.Cluster.Status.Slots[slot] != 0
}

// remoteHasOurWAL reports whether the remote cluster is known to have all WAL of our server. A
// stream alone does not prove that: it begins at the start of a file, also from a server that lacks
// the rest of it. And a new leader may still stream from the previous one.
func (v *View) remoteHasOurWAL() bool {
	sql := v.Local.Obs.SQL
	return sql.Receiver != nil && isStreamFrom(sql.Receiver, v.RemotePrimary()) && sql.LatestEnd >= sql.Position().LSN
}

// ContainsSlot reports whether named has a slot of that name.
func ContainsSlot(named []postgres.NamedSlot, slot string) bool {
	return slices.ContainsFunc(named, func(n postgres.NamedSlot) bool { return n.Name == slot })
}

// isAdoptableSlot reports whether the configuration names a slot that is not ours yet. Patroni, a
// consumer or PostgreSQL's synchronization may have created it. named is the result of
// ConfiguredSlots.
func isAdoptableSlot(v *View, s postgres.Slot, named []postgres.NamedSlot) bool {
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

// minSlotAdvance is the smallest step by which a member's slot advances on a standby while WAL
// arrives. PostgreSQL removes whole WAL files, so less would free nothing.
const minSlotAdvance = 16 << 20

// slotAdvanceTarget is how far an unused slot may advance; 0 if it stays. A standby follows the
// leader's slot. A leader follows the member, if that may stream from another server.
func slotAdvanceTarget(v *View, s postgres.Slot) postgres.LSN {
	sql := v.Local.Obs.SQL
	end := sql.Replayed
	if !sql.InRecovery {
		end = sql.Flush
	}
	return min(max(v.leaderSlotPosition(s.Name), memberPosition(v, v.FollowedMember(s))), end)
}

// slotAdvances returns the new positions of the unused slots in a. followed are the slots of
// members that do not stream from this server.
func slotAdvances(v *View, a EnsureSlots, followed []string) map[string]postgres.LSN {
	to := map[string]postgres.LSN{}
	for _, s := range v.Local.Obs.SQL.Slots {
		if s.Active || s.Lost() || s.Physical && s.RestartLSN == 0 {
			continue
		}
		reached, at := slotAdvanceTarget(v, s), s.RestartLSN
		isLastStep := v.leaderSlotPosition(s.Name) == v.Local.Obs.SQL.Replayed // writes have paused
		follows := ContainsSlot(a.Named, s.Name) || v.IsReplicationRoot() && slices.Contains(a.Want, s.Name) ||
			slices.Contains(followed, s.Name) && (s.HoldsRows || isLastStep || at+minSlotAdvance <= reached)
		if !s.Physical {
			at, follows = s.Confirmed, s.Named && !s.Synced && ContainsSlot(v.LogicalSlots(), s.Name)
		}
		if follows && at < reached {
			to[s.Name] = reached
		} else if s.Idle && isKeptAlive(v, s, a, followed) {
			to[s.Name] = at
		}
	}
	if len(to) == 0 {
		return nil
	}
	return to
}

// isKeptAlive reports whether an unused slot must not end by idle_replication_slot_timeout: its
// consumer uses another server, whose timeout decides.
func isKeptAlive(v *View, s postgres.Slot, a EnsureSlots, followed []string) bool {
	if s.Physical {
		return isUnusedSlot(v, s.Name, a.Named, followed) && v.IsKeptForFailover(s)
	}
	return v.Local.Obs.SQL.InRecovery && s.Named && !s.Synced && leaderHasSlot(v, s)
}

// IsKeptForFailover reports whether the agent has made a slot whose consumer does not use this
// server now.
func (v *View) IsKeptForFailover(s postgres.Slot) bool {
	if owner := v.slotOwner(s.Name); owner != nil {
		return (s.Ours || s.Named) && v.streamsFromStandby(owner)
	}
	return (s.Ours || s.Named) && v.Local.Obs.SQL.InRecovery && !v.IsReplicationRoot()
}

// mayDropSlot reports whether a slot belongs to the cluster and may be dropped. None is dropped in
// maintenance mode, or before the first read of the DCS has shown which members exist. No slot of
// the configuration is dropped while that cannot be read.
func (v *View) mayDropSlot(s postgres.Slot) bool {
	return v.Store.Known && !v.Settings.Paused && v.IsClusterSlot(s) && !v.isIgnoredSlot(s) &&
		(!s.Named || v.Store.Cluster.Config != nil && v.ConfigRefused == "")
}
