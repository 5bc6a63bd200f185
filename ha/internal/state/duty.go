package state

import (
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/postgres"
)

// Duty is what the server of a node should be now, by the cluster as it was read last. The rules
// move it there, one step at a time.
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

// Upstream is the server that this standby is to stream from once its log is known to be a part of
// the leader's; nil: nobody is known.
func (v *View) Upstream() *postgres.Upstream {
	if v.IsStandbyLeader() {
		return v.RemotePrimary()
	}
	if m := intermediate(v); m != nil && !v.Settings.Tags.NoStream {
		return v.UpstreamOf(m)
	}
	u := v.LeaderUpstream()
	if u != nil && v.Settings.Tags.NoStream {
		u.NoStream, u.Slot = true, ""
		return u
	}
	if u != nil {
		u.Primary = !v.Settings.StandbyCluster
	}
	return u
}

// intermediate is the member that the tag replicatefrom names, while it runs; nil: the leader is
// streamed from, also by members whose tags name each other in a ring, as none of them would get
// anything.
func intermediate(v *View) *dcs.Member {
	m := v.cascade(v.Self.Name, v.Settings.Tags.ReplicateFrom)
	if m != nil && catchesUpFromArchive(m) && streamsFromLeader(v) {
		return nil // we may be its synchronous standby, and m has nothing new for us yet
	}
	return m
}

// catchesUpFromArchive reports whether a member that is meant to stream still reads the archive.
func catchesUpFromArchive(m *dcs.Member) bool {
	return m.Data.ReplicationState == "in archive recovery" && !NeverStreams(m)
}

func streamsFromLeader(v *View) bool {
	leader, upstream, sql := v.Store.Cluster.Leader, v.Local.Upstream, v.Local.Obs.SQL
	return leader != nil && upstream != nil && upstream.Name == leader.Name &&
		sql != nil && sql.Replication() == "streaming"
}

// cascade is what intermediate is for a member with that name and tag.
func (v *View) cascade(name, from string) *dcs.Member {
	first := FindMember(&v.Store.Cluster, from)
	if first == nil || first.Name == name || first.Data.State != dcs.StateRunning && first.Data.State != "streaming" {
		return nil
	}
	next, leader := first, v.LeaderMember()
	for range v.Store.Cluster.Members {
		if next == nil || next == leader {
			break
		}
		from, _ := next.Data.Tags["replicatefrom"].(string)
		if from == name {
			return nil
		}
		next = FindMember(&v.Store.Cluster, from)
	}
	return first
}
