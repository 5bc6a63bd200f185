package state

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/postgres"
)

// Handover is a stop of the leader's server after which another member should lead.
type Handover struct {
	Why       Why
	Candidate string      // the named successor; empty for any member that has all WAL
	Request   dcs.Version // the version of /failover; 0 if there is no request
	// Ailment describes the health problem, such as a full disk, because of which the leader hands
	// over without an operator's request. It is empty if the handover has another reason.
	Ailment   string            `json:",omitempty"`
	Timeline  postgres.Timeline // the timeline that our WAL ends on; 0 if unknown
	End       postgres.LSN      // the end of our WAL; 0 until the last record is written
	EndAt     time.Time         // when End became known
	Best      postgres.LSN      // the furthest position that a member has reported since EndAt
	Advanced  time.Time         `json:",omitzero"` // when a candidate last reported more WAL than before
	Reached   string            // the best successor that has all WAL
	ReachedAt time.Time         `json:",omitzero"` // when Reached reported that
	Released  bool              // the leader key was released
	Failed    string            // why the hand-over was abandoned, so that the server starts here again

	Slots      string `json:",omitempty"` // logical slots that the successor should have, with commas
	NeedsSlots bool   `json:",omitempty"` // a standby that lacks one of them does not take over

	Internal HandoverInternal `json:",omitzero"`
}

// HandoverInternal is the part of [Handover] that is not API.
type HandoverInternal struct {
	Warmed string `json:",omitempty"` // the member whose cache was warmed for it
	// Lineage has the history of Timeline; nil if it has none, or that is unknown. An observation
	// during the stop may not show it.
	Lineage *postgres.Lineage `json:",omitempty"`
	Padding postgres.LSN      `json:",omitempty"` // see postgres.Control.Padding
	// DiskProbeDue is [View.DiskProbeDue] of its request.
	DiskProbeDue time.Time `json:",omitzero"`
}

// setTimeline records the timeline that our WAL ends on, with its history.
func (h *Handover) setTimeline(o *postgres.Observation, t postgres.Timeline) {
	h.Timeline = t
	if history := HistoryOf(o, t); len(history) > 0 {
		h.Internal.Lineage = &postgres.Lineage{Timeline: t, History: history}
	}
}

// isRelevantAnswer reports whether a response counts for the choice of this hand-over's successor.
func (h *Handover) isRelevantAnswer(e *PeerAnswered) bool {
	asked := e.LSN == h.End || !e.Sent.Before(h.EndAt) && (h.Candidate == "" || h.Candidate == e.Answer.Name)
	return h.End != 0 && asked && SameTimeline(e.Answer.Position.Timeline, h.Timeline)
}

// candidateAdvanced reports whether a candidate has more WAL than at its last response in this
// hand-over. While padding arrives only Received grows: the replay skips to the end of the segment
// at once.
func (h *Handover) candidateAdvanced(before PeerView, a *PeerAnswer) bool {
	was := &before.Answer
	return was.Reachable && !before.At.Before(h.EndAt) &&
		(a.Position.LSN > was.Position.LSN || a.Received > was.Received)
}

// RequestDue reports whether the request f should be carried out now: it is not scheduled, or its
// time has come.
func (v *View) RequestDue(now time.Time, f *dcs.Failover) bool {
	return f != nil && (f.ScheduledAt == nil || !v.Before(now, *f.ScheduledAt))
}

// SameTimeline reports whether a standby on timeline a may be receiving the WAL of a primary on
// timeline b. One on another branch may have more WAL, but never gets the rows of this one. Zero is
// unknown.
func SameTimeline(a, b postgres.Timeline) bool { return a == b || a == 0 || b == 0 }
