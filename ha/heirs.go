package ha

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/postgres"
)

// handoverGrace is how much longer than Settings.HandoverTimeout a hand-over waits for a standby
// whose position advances. With an archive, PostgreSQL pads the last WAL segment at a shutdown, and
// up to a whole segment has to travel.
const handoverGrace = time.Minute

// heirs names the members that may lead after a planned stop.
func (v *View) heirs(named string) (names []string) {
	for _, m := range v.candidates(named) {
		if p := v.Peers[m.Name]; !p.Answer.Reachable || v.candidate(&m, &p.Answer).Barred() == "" {
			names = append(names, m.Name)
		}
	}
	return names
}

// handOverStop is the stop of a leader after which another member is to lead: the named one, or any.
func (v *View) handOverStop(now time.Time, named string, checkpoint bool) postgres.Task {
	t := v.orderly(now, postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopFast, Checkpoint: checkpoint})
	if v.holds() {
		t.Heirs, t.Grace = v.heirs(named), handoverGrace
	}
	return t
}

// handoverEnd is until when a standby may take to receive the end of the WAL (safety 7.3).
func (v *View) handoverEnd() time.Time {
	h := v.Handover
	extra := time.Duration(0)
	if h.Advanced.After(h.EndAt) {
		extra = min(h.Advanced.Sub(h.EndAt), handoverGrace)
	}
	return h.EndAt.Add(v.Settings.HandoverTimeout + extra)
}

// awaitsSynchronousHeir reports whether only a member outside /sync has all WAL so far, while one
// in /sync still has time to receive it (safety 7.5).
func (v *View) awaitsSynchronousHeir(now time.Time) bool {
	h, key := v.Handover, v.syncKey()
	return h.Reached != "" && !key.Lists(h.Reached) && slices.ContainsFunc(v.heirs(h.Candidate), key.Lists) &&
		v.before(now, v.handoverEnd())
}

// askHeir is what a candidate is asked. The first question waits for the end of the WAL. If that takes
// time, the next ones are answered at once, by a fresh look, so that progress shows.
func (v *View) askHeir(m dcs.Member) Action {
	h, p := v.Handover, v.Peers[m.Name]
	if p.Sent.Before(h.EndAt) && p.AskedAt.Before(h.EndAt) {
		return AwaitPeer{Member: m, LSN: h.End}
	}
	return PollPeer{m}
}

// concerns reports whether an answer is to one of these questions.
func (h *Handover) concerns(e *PeerAnswered) bool {
	asked := e.LSN == h.End || !e.Sent.Before(h.EndAt) && (h.Candidate == "" || h.Candidate == e.Answer.Name)
	return h.End != 0 && asked && sameTimeline(e.Answer.Position.Timeline, h.Timeline)
}

// advances reports whether a candidate has more WAL than at its last answer in this hand-over. While
// padding arrives only Received grows: the replay skips to the end of the segment at once.
func (h *Handover) advances(before PeerView, a *PeerAnswer) bool {
	was := &before.Answer
	return was.Reachable && !before.At.Before(h.EndAt) &&
		(a.Position.LSN > was.Position.LSN || a.Received > was.Received)
}
