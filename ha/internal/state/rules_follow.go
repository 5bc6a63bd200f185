package state

import "github.com/tanist-ha/tanist/postgres"

// NeedsNewUpstream reports whether a running standby has to be pointed at another server than it was.
func (v *View) NeedsNewUpstream() bool {
	if !v.IsStandby() {
		return false
	}
	u := v.Upstream()
	return u != nil && (v.HasWrongUpstream() || !(v.Local.UpstreamSet && v.Local.Upstream != nil && *u == *v.Local.Upstream))
}

// LeaderUpstream is the leader itself, even where we stream from another member; for the leader of
// a standby cluster, the remote primary.
func (v *View) LeaderUpstream() *postgres.Upstream {
	if v.IsStandbyLeader() {
		return v.RemotePrimary()
	}
	return v.UpstreamOf(v.LeaderMember())
}
