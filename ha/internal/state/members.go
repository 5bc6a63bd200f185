package state

import (
	"strings"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/cluster/tags"
)

// LeaderMember is the member key of the leader; nil if it has none.
func (v *View) LeaderMember() *dcs.Member {
	if v.Store.Cluster.Leader == nil {
		return nil
	}
	return v.Store.Cluster.Member(v.Store.Cluster.Leader.Name)
}

// LeaderReady reports whether the leader's member key was last read as that of a running primary
// that has made its checkpoint.
func (v *View) LeaderReady() bool {
	m := v.LeaderMember()
	return m != nil && m.Data.State == dcs.StateRunning &&
		(m.Data.Role == dcs.RolePrimary || m.Data.Role == dcs.RoleStandbyLeader) &&
		(m.Data.CheckpointAfterPromote == nil || *m.Data.CheckpointAfterPromote)
}

// RunsAsPrimary reports whether a member key describes a primary that runs, starts or stops.
func RunsAsPrimary(m *dcs.Member) bool {
	if m == nil {
		return false
	}
	role, state := m.Data.Role, m.Data.State
	isPrimary := role == dcs.RolePrimary || role == dcs.RolePromoted || role == "master"
	isUp := state == dcs.StateRunning || state == dcs.StateRestarting ||
		state == dcs.StateStarting || state == dcs.StateStopping
	return isPrimary && isUp
}

// IsRunningLeader reports whether a member leads and its server runs, or is about to: others copy
// it and stream from it.
func IsRunningLeader(m *dcs.Member) bool {
	return RunsAsPrimary(m) || m != nil && m.Data.Role == dcs.RoleStandbyLeader && m.Data.State == dcs.StateRunning
}

// DepartedMember is the record that a member left when its agent shut down cleanly, or nil.
func (v *View) DepartedMember(name string) *dcs.Departure {
	for i := range v.Store.Cluster.Left {
		if d := &v.Store.Cluster.Left[i]; d.Name == name && v.Store.Cluster.Member(name) == nil {
			return d
		}
	}
	return nil
}

// NameChecked reports whether it is known that no other agent runs under our name.
func (v *View) NameChecked() bool {
	if !v.Store.Known || v.Session.ID != "" {
		return v.Session.ID != ""
	}
	m := v.Store.Cluster.Member(v.Self.Name)
	p := v.Peers[v.Self.Name]
	a := &p.Answer
	return m == nil || m.Data.APIURL == "" || !p.At.IsZero() && (!a.Reachable || a.StartID == v.Self.StartID)
}

// ReplicateFrom returns a member's tag replicatefrom; empty if it has none.
func ReplicateFrom(m *dcs.Member) string { return tags.ReplicateFrom(m.Data.Tags) }

// NeverStreams reports whether a member never streams. Those of the first release do, whatever
// their tag says.
func NeverStreams(m *dcs.Member) bool {
	return TagIsTrue(m.Data.Tags["nostream"]) && (m.Data.Tanist == "" || m.Data.TanistFormat >= dcs.MemberFormat)
}

// TagIsTrue reads a tag as Patroni does.
func TagIsTrue(x any) bool { return tags.True(x) }

// JoinNames joins names with commas.
func JoinNames(names []string) string { return strings.Join(names, ",") }
