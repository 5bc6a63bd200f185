package rules

import (
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// Duty is the one answer to what our server should be.
func Duty(v *state.View) state.Duty {
	switch l := v.Store.Cluster.Leader; {
	case !v.Store.Known:
		return state.Duty{Why: "the store was not read yet"}
	case MemberPaused(v) && !v.IsRunning():
		return state.Duty{Why: "this member is paused"}
	case v.FollowsArchiveOnly():
		return state.Duty{Role: dcs.RoleStandbyLeader, Why: "a standby cluster without a host reads its archive"}
	case v.IsStandbyLeader():
		return state.Duty{Role: dcs.RoleStandbyLeader, Upstream: v.RemotePrimary(), Why: "the leader key of a standby cluster is ours"}
	case v.Leads() || v.Lease.State == state.LeaseDoubt:
		return state.Duty{Role: dcs.RolePrimary, Why: "the leader key is ours"}
	case l == nil:
		return state.Duty{Role: dcs.RoleReplica, Why: "there is no leader"}
	case v.LineageVerdict().Divergence != postgres.DivergenceNone:
		// it may run, for readers and for a race; it may not stream before its log was compared
		return state.Duty{Role: dcs.RoleReplica, Why: v.LineageVerdict().Reason}
	case v.Upstream() == nil:
		return state.Duty{Role: dcs.RoleReplica, Why: "the leader " + l.Name + " publishes no address"}
	default:
		return state.Duty{Role: dcs.RoleReplica, Upstream: v.Upstream(), Why: l.Name + " leads"}
	}
}

// standbyStart is the task that starts the server as a standby: of its upstream, where that is its
// duty.
func standbyStart(v *state.View, why state.Why) state.RunTask {
	t := postgres.Task{Kind: postgres.TaskStart, Upstream: Duty(v).Upstream, Copy: v.SlotsToCopy()}
	t.CopyFrom = copySource(v, t.Upstream)
	t.Closed = t.Upstream == nil && crashedAhead(v) // it may be promoted again, with rows that only it has
	t.ArchiveEnd = v.FollowsArchiveOnly() && v.Local.WasPrimary
	return state.RunTask{Task: t, Why: why}
}
