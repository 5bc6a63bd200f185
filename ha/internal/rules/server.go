package rules

import (
	"maps"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// isObservationCurrent reports whether the server was observed after the last event that affected
// it.
func isObservationCurrent(v *state.View) bool { return !v.Local.Sent.Before(v.Local.Disturbed) }

// whyNoSQL says why a running server returns no SQL results.
func whyNoSQL(v *state.View) string {
	switch o := &v.Local.Obs; {
	case o.Refused:
		return "the server rejects the agent's connections: " + o.SQLError
	case o.Accepting == postgres.AcceptingStarting:
		return "the server is starting up or shutting down: " + o.SQLError
	default:
		return "the server does not answer: " + o.SQLError
	}
}

// IsAcceptingWrites reports whether ordinary clients are known to be able to write (safety section
// 12).
func IsAcceptingWrites(v *state.View) bool {
	if t := v.Task; t != nil {
		stopping := t.Task.Kind == postgres.TaskStop && !servesUntilSignal(t)
		if stopping || t.Task.Kind == postgres.TaskPromote {
			return false
		}
	}
	return v.IsPrimary() && !v.IsClosedToClients() && !v.Local.Obs.Held &&
		isObservationCurrent(v) && v.Local.Obs.Accepting == postgres.AcceptingYes
}

// adoptionDeadline is when a server that was found writable at the agent's start must have
// authority or stop.
func adoptionDeadline(v *state.View) time.Time {
	return state.NewBudget(state.Authority{Sent: v.Self.Started, TTL: v.Settings.TTL}, v.Settings.LoopWait).Rule
}

// observedBeforeTask reports whether the last observation is older than the end of the last task,
// which may have changed the server.
func observedBeforeTask(v *state.View) bool {
	return v.LastTask != nil && v.Local.Sent.Before(v.LastTask.At)
}

// knowsRevision1 is false for a port Postgres that was written for 0.3.0 or earlier.
func knowsRevision1(v *state.View) bool { return v.Local.Obs.Revision >= postgres.Revision1 }

// IsRoleChangeInProgress reports whether a running task changes what the callbacks report.
func IsRoleChangeInProgress(v *state.View) bool {
	return v.Task != nil && v.Task.Task.Kind != postgres.TaskCheckpoint && v.Task.Task.Kind != postgres.TaskLineage &&
		!state.LeavesServerAlone(v.Task.Task.Kind)
}

// Duty says which role and upstream our server should have.
func Duty(v *state.View) state.Duty {
	switch leader := v.LeaderName(); {
	case !v.Store.Known && leader == "":
		return state.Duty{Why: "the store was not read yet"}
	case MemberPaused(v) && !v.IsRunning():
		return state.Duty{Why: "this member is paused"}
	case v.FollowsArchiveOnly():
		return state.Duty{Role: dcs.RoleStandbyLeader, Why: "a standby cluster without a host reads its archive"}
	case v.IsStandbyLeader():
		return state.Duty{
			Role:     dcs.RoleStandbyLeader,
			Upstream: v.RemotePrimary(),
			Why:      "the leader key of a standby cluster is ours",
		}
	case v.Leads() || v.Lease.State == state.LeaseDoubt:
		return state.Duty{Role: dcs.RolePrimary, Why: "the leader key is ours"}
	case leader == "":
		return state.Duty{Role: dcs.RoleReplica, Why: "there is no leader"}
	case v.LineageVerdict().Divergence != postgres.DivergenceNone:
		// It may run, for readers and elections, but must not stream until its WAL was compared.
		return state.Duty{Role: dcs.RoleReplica, Why: v.LineageVerdict().Reason}
	case v.Upstream() == nil:
		return state.Duty{Role: dcs.RoleReplica, Why: "the leader " + leader + " publishes no address"}
	default:
		return state.Duty{Role: dcs.RoleReplica, Upstream: v.Upstream(), Why: leader + " leads"}
	}
}

// ShownDuty is Duty for people. A standby that already has the right upstream is not compared with
// the leader while it streams, and that does not take its upstream away.
func ShownDuty(v *state.View) state.Duty {
	d, follows := Duty(v), v.OtherLeader() != nil || v.AcceptedLeader() != nil
	isSettled := v.IsStandby() && follows && v.Upstream() != nil && !v.NeedsNewUpstream()
	if isSettled && d.Role == dcs.RoleReplica && v.LineageVerdict().Divergence == postgres.DivergenceUnknown {
		d.Upstream, d.Why = v.Upstream(), v.LeaderName()+" leads"
	}
	return d
}

// standbyStart is the task that starts the server as a standby, with the upstream that Duty names,
// if any.
func standbyStart(v *state.View, why state.Why) state.RunTask {
	return standbyStartFrom(v, Duty(v).Upstream, why)
}

// standbyStartFrom is standbyStart with a given upstream, which may be nil.
func standbyStartFrom(v *state.View, upstream *postgres.Upstream, why state.Why) state.RunTask {
	t := postgres.Task{Kind: postgres.TaskStart, Upstream: upstream, Copy: v.SlotsToCopy()}
	t.CopyFrom, t.Newest = slotCopySource(v, upstream), archiveLimit(v)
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
