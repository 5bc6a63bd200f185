package state

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/postgres"
)

// Rejoin is what we know about our WAL compared with the leader's.
type Rejoin struct {
	Leader    dcs.Version       // the incarnation of the leader key that these facts belong to
	Since     time.Time         // when we first saw that incarnation
	Lineage   *postgres.Lineage // the leader's timeline history; nil if unknown
	LocalAt   time.Time         // when the local server was observed for the comparison
	At        time.Time         // when the last query of the leader ended
	Answers   time.Time         // since when the leader has responded, with our upstream unchanged
	Tries     int               // failed queries in a row
	First     time.Time         // when the first of these queries failed
	Failed    time.Time         // when a query or a rewind last failed
	Problem   string            // why it failed
	Recovered bool              // crash recovery was tried
	// Gone is where our WAL ends, if the leader no longer has what follows; otherwise 0.
	Gone     postgres.LSN `json:",omitempty"`
	Restarts int          // stops to rejoin, since the standby last received WAL over a stream
	Rewinds  int          // failed rewinds in a row
	Rewound  int          // rewinds against this leader that succeeded
	Bypass   bypass       `json:",omitzero"`
	// Timeline is ours when the leader last answered; 0 if unknown.
	Timeline postgres.Timeline `json:",omitempty"`
}

// IsLineageOutdated reports whether our timeline has risen above the leader's since the leader was
// asked. The leader may have moved on too, under the same key: it was promoted again, or has
// followed its source.
func (v *View) IsLineageOutdated() bool {
	s, _, known := postgres.StandingOf(v.Local.Obs)
	r := &v.Rejoin
	return known && r.Lineage != nil && s.Position.Timeline > max(r.Lineage.Timeline, r.Timeline)
}

// WasPromotedSinceComparison reports whether the leader has become a primary on a later timeline
// since it was asked, as a standby leader does under the same key.
func WasPromotedSinceComparison(v *View) bool {
	l, asked := v.LeaderMember(), v.Rejoin.Lineage
	return !v.Settings.StandbyCluster && l != nil && asked != nil && postgres.Timeline(l.Data.Timeline) > asked.Timeline
}

// LineageVerdict compares our WAL with the leader's, as far as known.
func (v *View) LineageVerdict() postgres.Verdict {
	if v.Local.Cloned {
		return postgres.Verdict{Divergence: postgres.DivergenceNone, Reason: "the server was cloned a moment ago"}
	}
	if IsForked(v) { // no history shows where, so pg_rewind cannot undo it
		return postgres.Verdict{Divergence: postgres.DivergenceClone, Reason: v.Internal.Data.Replaced}
	}
	if v.FollowsArchiveOnly() {
		return postgres.Verdict{
			Divergence: postgres.DivergenceNone,
			Reason:     "there is only an archive, and no server to compare with",
		}
	}
	if r := &v.Rejoin; r.Lineage == nil && r.Tries > 0 && r.Problem != "" {
		why := "asking the leader failed: " + r.Problem
		return postgres.Verdict{Divergence: postgres.DivergenceUnknown, Reason: why}
	}
	if v.Rejoin.Lineage == nil {
		return postgres.Verdict{Divergence: postgres.DivergenceUnknown, Reason: "the leader was not asked yet"}
	}
	s, why, ok := postgres.StandingOf(v.Local.Obs)
	if !ok {
		return postgres.Verdict{Divergence: postgres.DivergenceUnknown, Reason: why}
	}
	if v.IsLineageOutdated() {
		const why = "this server has entered another timeline since the leader was asked"
		return postgres.Verdict{Divergence: postgres.DivergenceUnknown, Reason: why}
	}
	return postgres.Diverged(s, *v.Rejoin.Lineage)
}

// isPastTimelineSwitch reports whether we have passed a timeline switch that an upstream in
// recovery has not reached yet, as when we read the archive and it is delayed. It may still make
// the same switch.
func isPastTimelineSwitch(v *View, up *postgres.Lineage) bool {
	s, _, known := postgres.StandingOf(v.Local.Obs)
	point, passed := s.History.SwitchPoint(up.Timeline)
	return known && passed && s.SystemID == up.SystemID && up.LSN < point
}

// HistoryOf lists the switches that led to timeline t, if the observation shows them.
func HistoryOf(o *postgres.Observation, t postgres.Timeline) postgres.History {
	switch {
	case o.Target != nil && o.Target.Timeline == t:
		return o.Target.History
	case o.Control != nil && o.Control.Timeline == t:
		return o.History
	}
	return nil
}
