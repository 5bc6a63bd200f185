package rules

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
)

// A leader whose server is down offers its last WAL to a standby, which fetches and replays it
// (safety 7.10). No decision relies on that: only the position that the standby reports counts.

// canFetchWAL reports whether a member's agent may know how to.
func canFetchWAL(m *dcs.Member) bool { return m.Data.Tanist != "" }

// wasOfferedWAL reports whether the member was offered our WAL at or after since.
func wasOfferedWAL(v *state.View, name string, since time.Time) bool {
	return !v.Peers[name].Internal.Offered.Before(since)
}

// whyNoFetch says why this node does not fetch the WAL of that offer. It is empty if it does.
func whyNoFetch(v *state.View, offer state.FetchWAL) string {
	o := &v.Local.Obs
	switch l := v.OtherLeader(); {
	case l == nil || l.Name != offer.Leader || v.LeaderMember() == nil || v.Settings.StandbyCluster:
		return offer.Leader + " is not known as the primary"
	case v.IsPaused() || MemberPaused(v):
		return "this member is in maintenance mode"
	case !v.Shutdown.IsZero() || v.Order != nil:
		return "the server is about to be stopped"
	case !v.IsStandby() || o.Unopened != nil:
		return "the server is not a standby that accepts connections"
	case v.NeedsNewUpstream() || v.Settings.Tags.NoStream:
		return "the standby does not follow " + offer.Leader + " by streaming replication"
	case o.SQL.Timeline != offer.End.Timeline || o.Target != nil && o.Target.Timeline > offer.End.Timeline:
		return "the standby is on another timeline"
	case o.SQL.Replication() == "streaming":
		return "the standby is still streaming"
	case o.SQL.ReplayPaused || v.ApplyDelay() > 0:
		return "WAL replay is paused or delayed"
	}
	return ""
}
