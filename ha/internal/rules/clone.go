package rules

import (
	"cmp"
	"fmt"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

func isBootstrapping(s dcs.State) bool {
	return s == dcs.StateInitializing || s == dcs.StateCustomBootstrap || s == dcs.StateAfterCustomBootstrap
}

// cloneTask copies the cluster from u, or from a backup if u is nil.
func cloneTask(v *state.View, u *postgres.Upstream) postgres.Task {
	t := postgres.Task{Kind: postgres.TaskClone, Upstream: u, SystemID: v.SystemID()}
	if lm := v.LeaderMember(); u != nil && u.Name != state.RemoteName && lm != nil && u.Name != lm.Name {
		t.Timeline = postgres.Timeline(lm.Data.Timeline)
	}
	t.Methods = cloneMethods(v, u)
	return t
}

// cloneMethods are the ways to copy u, or nil for those of the settings.
func cloneMethods(v *state.View, u *postgres.Upstream) []postgres.ReplicaMethod {
	switch {
	case u == nil && v.Settings.StandbyCluster, u != nil && u.Name == state.RemoteName:
		return v.Settings.Standby.Methods
	case u != nil && mustCloneFromLeader(v), // a backup is not the leader's present state
		u != nil && (methodsMayPredateUpgrade(v) || backupMaySpanRestore(v)):
		return []postgres.ReplicaMethod{{Name: postgres.MethodBaseBackup}}
	}
	return nil
}

// backupMaySpanRestore reports whether a replica method may restore a backup that was running at
// the target of the last restore. Its end is on the abandoned timeline, so it never becomes
// consistent, and its files do not show that. An operator may still ask for the methods.
func backupMaySpanRestore(v *state.View) bool {
	r := v.CurrentRestore()
	return r != nil && r.Undoes == "" && !r.Finished && len(v.Settings.Postgres.ReplicaMethods) > 0 &&
		!hasOrder(v, state.OrderReinitialize)
}

// wipeTask empties the data directory for a clone. The executor checks first that the clone could
// succeed. A standby leader copies the remote primary, and is not checked.
func wipeTask(v *state.View, diverged *postgres.Lineage) postgres.Task {
	t := postgres.Task{Kind: postgres.TaskWipe, Lineage: diverged}
	if v.OtherLeader() != nil && v.LeaderMember() != nil {
		t.Upstream = v.UpstreamOf(v.LeaderMember())
		t.SystemID, t.Methods = v.SystemID(), cloneMethods(v, t.Upstream)
	}
	return t
}

func needsNoLeader(m postgres.ReplicaMethod) bool {
	return m.NoLeader && m.Name != postgres.MethodBaseBackup
}

// lastCloneFailure formats the failure of the last clone.
func lastCloneFailure(v *state.View) string {
	l := v.LastResult(postgres.TaskClone)
	if l == nil {
		return "unknown"
	}
	return l.Fault.String()
}

// memberWithData returns another member that may lead and has data, or nil. While there is one, no
// node bootstraps a cluster: the store was wiped, and that member has the cluster's data.
func memberWithData(v *state.View) *dcs.Member {
	for i := range v.Store.Cluster.Members {
		m := &v.Store.Cluster.Members[i]
		if m.Meta.Session == "" && v.Store.Sent.Sub(v.Vacancy.Since) >= v.LongestTTL(v.Store.Sent) {
			continue // a key without a session never expires, and must not block forever (safety 2.8)
		}
		hasData := m.Data.Role != "" && m.Data.Role != dcs.RoleUninitialized &&
			m.Data.State != dcs.StateCreating && !isBootstrapping(m.Data.State)
		if m.Name != v.Self.Name && v.Candidate(m, nil).Barred() == "" && hasData {
			return m
		}
	}
	return nil
}

// reinitCommand is the command line that reinitializes this member. The leader of a standby
// cluster refuses that command, so it gets the steps of the manual.
func reinitCommand(v *state.View) string {
	if v.IsStandbyLeader() {
		return `the steps of "Copy the source again" in docs/standby-cluster.md`
	}
	return fmt.Sprintf("tanistctl reinit %s %s", v.Self.Scope, v.Self.Name)
}

// mustCloneFromLeader reports whether a clone must come from the leader itself: the operator asked
// for that, or the leader relies on this member for commits that others may lack.
func mustCloneFromLeader(v *state.View) bool {
	return v.Order != nil && v.Order.FromLeader || v.SyncKey().Voters.Has(v.Self.Name)
}

// rewindTask rewinds from the leader, or from the remote server of a standby cluster that has one.
// The WAL that a former primary has to undo is in its own cluster's archive, not in that of
// standby_cluster.
func rewindTask(v *state.View) postgres.Task {
	t := postgres.Task{Kind: postgres.TaskRewind, Upstream: v.LeaderUpstream(), Lineage: v.Rejoin.Lineage}
	if !v.Settings.StandbyCluster {
		return t
	}
	t.Upstream = cmp.Or(v.RemotePrimary(), t.Upstream)
	t.FromStandby = !t.Upstream.Primary
	if s := v.Settings.Postgres.As(postgres.RoleReplica); v.Settings.Standby.RestoreCommand != "" {
		t.OwnArchive = cmp.Or(s.Parameters["restore_command"], s.RecoveryConf["restore_command"])
	}
	return t
}
