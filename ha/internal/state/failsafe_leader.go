package state

import "github.com/tanist-ha/tanist/dcs"

// A leader in failsafe mode writes no keys, and those that it had expire. For a member that has
// accepted it, its requests stand in for them: they say where to stream from, and how far its WAL
// reaches (safety section 10).

// AcceptedLeader is the leader that this node has accepted by failsafe mode, or nil.
func (v *View) AcceptedLeader() *dcs.Member {
	p := &v.Failsafe.Promise
	if p.Internal.ConnURL == "" {
		return nil
	}
	return &dcs.Member{
		Name: p.To,
		Data: dcs.MemberData{ConnURL: p.Internal.ConnURL, Role: dcs.RolePrimary, State: dcs.StateRunning},
	}
}

// LeaderName is the holder of the leader key, or else the accepted leader; empty if there is none.
func (v *View) LeaderName() string {
	if l := v.Store.Cluster.Leader; l != nil {
		return l.Name
	}
	if m := v.AcceptedLeader(); m != nil {
		return m.Name
	}
	return ""
}

// FollowedLeader is the member that standbys follow: the store's leader, or else the accepted one.
// Only the store's word is enough to discard data, so those rules use [View.LeaderMember].
func (v *View) FollowedLeader() *dcs.Member {
	if v.Store.Cluster.Leader != nil {
		return v.LeaderMember()
	}
	return v.AcceptedLeader()
}
