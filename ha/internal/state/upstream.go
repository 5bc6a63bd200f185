package state

import (
	"cmp"
	"strconv"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/postgres"
)

// Upstream is the server that this standby should stream from once its WAL is known to be a prefix
// of the leader's; nil if none is known.
func (v *View) Upstream() *postgres.Upstream {
	if v.IsStandbyLeader() {
		return v.RemotePrimary()
	}
	if m := cascadeUpstream(v); m != nil && !v.Settings.Tags.NoStream {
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
	if u != nil && bypassesUpstream(v) {
		u.Slot = "" // the leader keeps none for a member that cascades, or advances it itself
	}
	return u
}

// cascadeUpstream is the member that our tag replicatefrom names, while it runs. It is nil if we
// stream from the leader. So do members whose tags form a cycle, as none of them would get any WAL.
func cascadeUpstream(v *View) *dcs.Member {
	if bypassesUpstream(v) {
		return nil
	}
	m := v.cascadeUpstreamOf(v.Self.Name, v.Settings.Tags.ReplicateFrom)
	if leader := v.FollowedLeader(); m == nil || leader != nil && leader.Name == m.Name {
		return nil // or the stream would be replaced when the leader stops, and miss its last WAL
	}
	if catchesUpFromArchive(m) && streamsFromLeader(v) {
		return nil // we may be its synchronous standby, and m has nothing new for us yet
	}
	return m
}

// bypassesUpstream reports whether a cascading standby streams from the leader for now. After a
// rewind it does so until it is consistent: its upstream may lack that WAL, and a server that
// admits no sessions does not show whether it is stalled.
func bypassesUpstream(v *View) bool {
	if v.Rejoin.Bypass.Active || v.Rejoin.Rewound == 0 || !v.Local.Obs.NeverConsistent {
		return v.Rejoin.Bypass.Active
	}
	hasSlotOnlyThere := v.Settings.Postgres.UseSlots && v.Settings.Slots.TTL == 0
	m := v.cascadeUpstreamOf(v.Self.Name, v.Settings.Tags.ReplicateFrom)
	return m != nil && m.Name != v.LeaderName() && !hasSlotOnlyThere
}

// catchesUpFromArchive reports whether a member that is meant to stream still reads the archive.
func catchesUpFromArchive(m *dcs.Member) bool {
	return m.Data.ReplicationState == "in archive recovery" && !NeverStreams(m)
}

func streamsFromLeader(v *View) bool {
	upstream := v.Local.Upstream
	return upstream != nil && upstream.Name == v.LeaderName() && isStreaming(v.Local.Obs.SQL)
}

// cascadeUpstreamOf is the running standby that a member streams from by its tag replicatefrom
// (from), or nil.
func (v *View) cascadeUpstreamOf(name, from string) *dcs.Member {
	first := v.Store.Cluster.Member(from)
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
		next = v.Store.Cluster.Member(from)
	}
	return first
}

// NeedsNewUpstream reports whether the upstream of a running standby must be configured again.
func (v *View) NeedsNewUpstream() bool {
	if !v.IsStandby() {
		return false
	}
	u := v.Upstream()
	if u == nil {
		return false
	}
	isConfigured := v.Local.UpstreamSet && v.Local.Upstream != nil && *u == *v.Local.Upstream
	return v.HasWrongUpstream() || !isConfigured
}

// LeaderUpstream is the leader itself, even where we stream from another member; for the leader of
// a standby cluster, the remote primary.
func (v *View) LeaderUpstream() *postgres.Upstream {
	if v.IsStandbyLeader() {
		return v.RemotePrimary()
	}
	return v.UpstreamOf(v.FollowedLeader())
}

// UpstreamOf returns the server of m as an upstream. It is nil if m is nil, is this node, or has no
// usable conn_url.
func (v *View) UpstreamOf(m *dcs.Member) *postgres.Upstream {
	if m == nil || m.Name == v.Self.Name {
		return nil
	}
	u := serverOf(m)
	if u != nil && v.Settings.Postgres.UseSlots {
		u.Slot = postgres.SlotName(v.Self.Name)
	}
	return u
}

// MemberServers are the servers of all members with a usable conn_url, this node's included.
func (v *View) MemberServers() []postgres.Upstream {
	var all []postgres.Upstream
	for i := range v.Store.Cluster.Members {
		if u := serverOf(&v.Store.Cluster.Members[i]); u != nil {
			all = append(all, *u)
		}
	}
	return all
}

// OutsideMember is a former member whose server has answered although the store does not show it.
type OutsideMember struct {
	Server postgres.Upstream
	At     time.Time
}

func serverOf(m *dcs.Member) *postgres.Upstream {
	c, err := postgres.ParseConninfo(m.Data.ConnURL)
	if err != nil || c["host"] == "" {
		return nil
	}
	port, err := strconv.Atoi(cmp.Or(c["port"], "5432"))
	if err != nil {
		return nil
	}
	return &postgres.Upstream{Name: m.Name, Host: c["host"], Port: port}
}
