package rules

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
)

// joinEnd is until when a candidate may take to become synchronous.
func joinEnd(v *state.View, f *dcs.Failover) time.Time {
	return requestSince(v, f).Add(2 * v.Settings.HandoverTimeout)
}

// outdatedByJoin reports whether a candidate's answer is to be renewed before it refuses a
// switchover: our own position is read often while the list of synchronous standbys changes.
func outdatedByJoin(now time.Time, v *state.View, f *dcs.Failover, m *dcs.Member) bool {
	p := v.Peers[m.Name]
	return v.Sync.Told.After(v.RequestSeen) && v.Before(now, joinEnd(v, f)) && v.AsynchronousCandidate(f) == nil &&
		p.Answer.Reachable && !p.Old && p.AskedAt.Before(v.Local.Sent) && unfit(now, v, f, m) != ""
}
