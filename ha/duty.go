package ha

import (
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/postgres"
)

// Duty is what the server of a node should be now, by the cluster as it was read last. The rules move it there, one step at a time.
type Duty struct {
	Role     dcs.Role           // RolePrimary or RoleReplica; "": it is left as it is
	Upstream *postgres.Upstream // that a replica streams from; nil: nobody
	Why      string
}

// String says it in a few words.
func (d Duty) String() string {
	switch {
	case d.Role == "":
		return "left as it is: " + d.Why
	case d.Role == dcs.RolePrimary:
		return "a primary: " + d.Why
	case d.Upstream == nil:
		return "a standby without an upstream: " + d.Why
	}
	return "a standby of " + d.Upstream.Name + ": " + d.Why
}

// Duty is the one answer to what our server should be.
func (v *View) Duty() Duty {
	switch l := v.Store.Cluster.Leader; {
	case !v.Store.Known:
		return Duty{Why: "the store was not read yet"}
	case v.memberPaused() && !v.running():
		return Duty{Why: "this member is paused"}
	case v.archiveOnly():
		return Duty{Role: dcs.RoleStandbyLeader, Why: "a standby cluster without a host reads its archive"}
	case v.leadsStandbys():
		return Duty{Role: dcs.RoleStandbyLeader, Upstream: v.remote(), Why: "the leader key of a standby cluster is ours"}
	case v.leads() || v.Lease.State == LeaseDoubt:
		return Duty{Role: dcs.RolePrimary, Why: "the leader key is ours"}
	case l == nil:
		return Duty{Role: dcs.RoleReplica, Why: "there is no leader"}
	case v.verdict().Divergence != postgres.DivergenceNone: // it may run, for readers and for a race; it may not stream before its log was compared
		return Duty{Role: dcs.RoleReplica, Why: v.verdict().Reason}
	case v.upstream() == nil:
		return Duty{Role: dcs.RoleReplica, Why: "the leader " + l.Name + " publishes no address"}
	default:
		return Duty{dcs.RoleReplica, v.upstream(), l.Name + " leads"}
	}
}

// upstream is the server that this standby is to stream from once its log is known to be a part of the leader's; nil: nobody is known.
func (v *View) upstream() *postgres.Upstream {
	if v.leadsStandbys() {
		return v.remote()
	}
	if m := v.intermediate(); m != nil && !v.Settings.Tags.NoStream {
		return v.upstreamOf(m)
	}
	u := v.leaderUpstream()
	if u != nil && v.Settings.Tags.NoStream {
		u.NoStream, u.Slot = true, ""
		return u
	}
	if u != nil {
		u.Primary = !v.Settings.StandbyCluster
	}
	return u
}

// intermediate is the member that the tag replicatefrom names, while it runs; nil: the leader is streamed from, also by members whose tags
// name each other in a ring, as none of them would get anything.
func (v *View) intermediate() *dcs.Member {
	return v.cascade(v.Self.Name, v.Settings.Tags.ReplicateFrom)
}

// cascade is what intermediate is for a member with that name and tag.
func (v *View) cascade(name, from string) *dcs.Member {
	first := findMember(&v.Store.Cluster, from)
	if first == nil || first.Name == name || first.Data.State != dcs.StateRunning && first.Data.State != "streaming" {
		return nil
	}
	next, leader := first, v.leaderMember()
	for range v.Store.Cluster.Members {
		if next == nil || next == leader {
			break
		}
		from, _ := next.Data.Tags["replicatefrom"].(string)
		if from == name {
			return nil
		}
		next = findMember(&v.Store.Cluster, from)
	}
	return first
}

// standbyStart is the task that starts the server as a standby: of its upstream, where that is its duty.
func (v *View) standbyStart(why Why) RunTask {
	t := postgres.Task{Kind: postgres.TaskStart, Upstream: v.Duty().Upstream, Copy: v.slotsToCopy()}
	t.CopyFrom = v.copySource(t.Upstream)
	t.Closed = t.Upstream == nil && v.crashedAhead() // it may be promoted again, with rows that only it has
	t.ArchiveEnd = v.archiveOnly() && v.Local.WasPrimary
	return RunTask{Task: t, Why: why}
}
