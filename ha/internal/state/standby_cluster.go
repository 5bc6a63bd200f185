package state

import (
	"strings"

	"github.com/tanist-ha/tanist/postgres"
)

// RemoteName is used in place of a member name for the primary of another cluster.
const RemoteName = "the remote primary"

// RemotePrimary is the other cluster's primary; nil: there is only its archive.
func (v *View) RemotePrimary() *postgres.Upstream {
	s := &v.Settings.Standby
	if s.Host == "" {
		return nil
	}
	u := &postgres.Upstream{
		Name:    RemoteName,
		Host:    s.Host,
		Port:    s.Port,
		Slot:    s.Slot,
		Primary: strings.Contains(s.Host, ","),
	}
	if v.Local.Obs.NameTaken {
		u.Application = withNameSuffix(v.Self.Name)
	}
	return u
}

// RemotePrimaryWithoutKey is RemotePrimary for a member that does not lead. It leaves the slot to
// the next leader, and needs no check of its name (safety 19.6).
func (v *View) RemotePrimaryWithoutKey() *postgres.Upstream {
	u := v.RemotePrimary()
	if u != nil {
		u.Slot, u.Application = "", withNameSuffix(v.Self.Name)
	}
	return u
}

// withNameSuffix shortens a long name first: PostgreSQL would cut the suffix off.
func withNameSuffix(name string) string {
	name = name[:min(len(name), postgres.MaxApplicationName-len(nameSuffix))]
	return strings.ToValidUTF8(name, "") + nameSuffix
}

// nameSuffix tells a standby leader from a member of its source with the same name.
const nameSuffix = "@standby"

// FollowsArchiveOnly reports whether our server gets its WAL only from the archive of another
// cluster: it leads a standby cluster that names no server to stream from.
func (v *View) FollowsArchiveOnly() bool { return v.IsStandbyLeader() && v.RemotePrimary() == nil }

// IsStandbyLeader reports whether this node holds the leader key of a standby cluster.
func (v *View) IsStandbyLeader() bool { return v.Settings.StandbyCluster && v.HoldsKey() }

// StandbyRoleChanged reports whether the server's settings depend on who leads the standby cluster,
// and that has changed since it was given them.
func (v *View) StandbyRoleChanged() bool {
	s := &v.Settings
	return v.Configured.Leading != v.IsStandbyLeader() && s.StandbyCluster &&
		(s.Standby.ApplyDelay != "" || len(s.Postgres.Roles) > 0)
}
