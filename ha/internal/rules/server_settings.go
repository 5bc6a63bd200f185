package rules

import (
	"cmp"
	"maps"

	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// standbyStart is the task that starts the server as a standby, with the upstream that Duty names,
// if any.
func standbyStart(v *state.View, why state.Why) state.RunTask {
	return standbyStartFrom(v, Duty(v).Upstream, why)
}

// standbyStartFrom is standbyStart with a given upstream, which may be nil.
func standbyStartFrom(v *state.View, upstream *postgres.Upstream, why state.Why) state.RunTask {
	t := postgres.Task{Kind: postgres.TaskStart, Upstream: upstream, Copy: v.SlotsToCopy()}
	t.CopyFrom, t.Newest = slotCopySource(v, upstream), archiveLimit(v)
	t.CopySynced, t.WithoutArchive = v.StalledCopies(), startsWithoutArchive(v, upstream)
	t.ArchiveAtPromotion = leadsFirstAfterUpgradeRollback(v) // only the archive knows all used timelines
	t.ArchiveEnd = v.FollowsArchiveOnly() && v.Local.WasPrimary
	// Without an upstream it may have rows that only it has, and may be promoted again.
	awaitsCatchUp := mayHoldUnreplicatedCommits(v)
	t.Closed = upstream == nil && (awaitsCatchUp || mayOutrunNextLeader(v))
	return state.RunTask{Task: t, Why: why, ForConsumers: t.Closed && !awaitsCatchUp}
}

// serverSettings are the settings to apply to the server: the cluster's, with our value of
// synchronous_standby_names.
func serverSettings(v *state.View) postgres.Settings {
	s := v.Settings.Postgres
	s.SyncSlots, s.Feedback = syncsSlotsItself(v), relaysFeedback(v)
	s.StandbySlots, s.KeepStandbySlots = synchronizedStandbySlots(v)
	if v.Settings.StandbyCluster {
		s.RecoveryConf, s.Parameters = withStandbyClusterConf(v, s.RecoveryConf), standbyClusterParameters(v)
		s.StandbyCluster, s.OnlyArchive = true, archiveOnlyRestoreCommand(v)
		if v.IsStandbyLeader() && len(s.Roles) > 0 { // to the server, a standby leader is a replica
			s.Roles = maps.Clone(s.Roles)
			s.Roles[postgres.RoleReplica] = s.Roles[postgres.RoleStandbyLeader]
		}
	}
	if _, set := s.Parameters["restart_after_crash"]; !set && v.Settings.Sync.On() && !v.Settings.Paused {
		// After a backend's crash PostgreSQL would come back open. The agent restarts it closed.
		s.Parameters = settings.WithParameter(s.Parameters, "restart_after_crash", "off")
	}
	if !v.Sync.Managed {
		// Only the store knows the mode for certain. And while /sync exists, these names keep its
		// promise.
		s.KeepSyncNames = v.Settings.Sync.On() || !v.Store.Known || v.Store.Cluster.Sync != nil
		return s
	}
	s.Parameters, s.OwnSyncNames = settings.WithParameter(s.Parameters, "synchronous_standby_names", v.Sync.Value), true
	return s
}

// configureStandbySlots reconfigures the server when synchronized_standby_slots has changed.
func configureStandbySlots(v *state.View) Verdict {
	value, keep := synchronizedStandbySlots(v)
	c := &v.Configured
	if keep || value == c.StandbySlots && !(c.KeptStandbySlots && v.ManagesStandbySlots()) {
		return pass("the server has the current settings")
	}
	if value == "" && c.StandbySlots == "" { // the files may have a list from an earlier run
		return act("the settings changed", state.Configure{Settings: serverSettings(v)})
	}
	return act("logical failover slots wait for "+cmp.Or(value, "no standby"),
		state.Configure{Settings: serverSettings(v)})
}
