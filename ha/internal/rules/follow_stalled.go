package rules

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// A standby without a stream need not be stuck. It may replay what it has, wait out
// recovery_min_apply_delay, or read the archive; PostgreSQL starts no receiver meanwhile. It is
// stalled only if its startup process asks for more WAL and gets none.

// awaitsWAL reports whether the standby has replayed all that it has, and asks for more.
func awaitsWAL(v *state.View) bool { return v.IsStandby() && v.Local.Obs.SQL.AwaitsWAL }

// streamsFromUpstream reports whether the standby streams from its upstream. A receiver stays
// connected to a lost primary until wal_receiver_timeout.
func streamsFromUpstream(v *state.View) bool {
	r, u := v.Local.Obs.SQL.Receiver, v.Local.Upstream
	return r != nil && u != nil && r.Status == "streaming" && r.Host == u.Host && r.Port == u.Port
}

// couldBeSynchronous reports whether the leader may choose this standby once it streams.
func couldBeSynchronous(v *state.View, leader *dcs.Member) bool {
	s, u := &v.Settings, v.Local.Upstream
	return s.Sync.On() && !s.Tags.NoSync && u != nil && !u.NoStream && u.Name == leader.Name &&
		s.Sync.Permits(leader.Data.Site, s.Site) && v.SyncNameProblem(v.Self.Name) == ""
}

func reportsBlockedCommits(m *dcs.Member) bool {
	for _, f := range m.Data.TanistFindings {
		if postgres.AilmentKind(f.Kind) == postgres.CommitsBlocked {
			return true
		}
	}
	return false
}

// HasApplyDelay reports whether the standby has WAL to replay, and a recovery_min_apply_delay that
// holds it back. After a start it does not stream until it has replayed that.
func HasApplyDelay(v *state.View) bool {
	return v.IsStandby() && !awaitsWAL(v) && v.ApplyDelay() > 0
}

// isStalledForLong reports whether the standby has received no WAL for a while. Time in which the
// leader did not reply does not count.
func isStalledForLong(now time.Time, v *state.View) bool {
	if v.Local.Stalled.IsZero() || !v.IsStandby() {
		return false
	}
	since := latest(v.Local.Stalled, v.Rejoin.Answers)
	return !v.Before(now, since.Add(max(3*v.Settings.LoopWait, 5*notStreamingGrace)))
}

// canCloneFromLeader reports whether the leader has answered as a primary of our own cluster, so
// that a new copy can be expected to succeed.
func canCloneFromLeader(v *state.View) bool {
	l := v.Rejoin.Lineage
	return l != nil && !l.InRecovery && l.SystemID == v.LocalSystemID()
}

// onLeadersTimeline reports whether the standby is on the timeline of Rejoin.Lineage, and aims at
// no other. A restart would not change where it looks for WAL.
func onLeadersTimeline(v *state.View) bool {
	o, leader := &v.Local.Obs, v.Rejoin.Lineage.Timeline
	return o.SQL.Timeline == leader && (o.Target == nil || o.Target.Timeline == leader)
}

func stallAdvice(v *state.View) string {
	return "; if PostgreSQL's log shows no other cause, run: " + reinitCommand(v)
}
