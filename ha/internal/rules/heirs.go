package rules

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// handoverGrace is how much longer than Settings.HandoverTimeout a hand-over waits for a standby
// whose position advances. With an archive, PostgreSQL pads the last WAL segment at a shutdown, and
// up to a whole segment has to travel.
const handoverGrace = time.Minute

// heirs names the members that may lead after a planned stop.
func heirs(v *state.View, named string) (names []string) {
	for _, m := range candidates(v, named) {
		if p := v.Peers[m.Name]; !p.Answer.Reachable || v.Candidate(&m, &p.Answer).Barred() == "" {
			names = append(names, m.Name)
		}
	}
	return names
}

// handOverStop is the stop of a leader after which another member is to lead: the named one, or
// any.
func handOverStop(now time.Time, v *state.View, named string, checkpoint bool) postgres.Task {
	t := orderly(now, v, postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopFast, Checkpoint: checkpoint})
	if v.HoldsKey() {
		t.Heirs, t.Grace = heirs(v, named), handoverGrace
	}
	return t
}

// handoverEnd is until when a standby may take to receive the end of the WAL (safety 7.3).
func handoverEnd(v *state.View) time.Time {
	h := v.Handover
	extra := time.Duration(0)
	if h.Advanced.After(h.EndAt) {
		extra = min(h.Advanced.Sub(h.EndAt), handoverGrace)
	}
	return h.EndAt.Add(v.Settings.HandoverTimeout + extra)
}

// awaitsSynchronousHeir reports whether only a member outside /sync has all WAL so far, while one
// in /sync still has time to receive it (safety 7.5).
func awaitsSynchronousHeir(now time.Time, v *state.View) bool {
	h, key := v.Handover, v.SyncKey()
	return h.Reached != "" && !key.Lists(h.Reached) && slices.ContainsFunc(heirs(v, h.Candidate), key.Lists) &&
		v.Before(now, handoverEnd(v))
}

// askHeir is what a candidate is asked. The first question waits for the end of the WAL. If that
// takes time, the next ones are answered at once, by a fresh look, so that progress shows.
func askHeir(v *state.View, m dcs.Member) state.Action {
	h, p := v.Handover, v.Peers[m.Name]
	if p.Sent.Before(h.EndAt) && p.AskedAt.Before(h.EndAt) {
		return state.AwaitPeer{Member: m, LSN: h.End}
	}
	return state.PollPeer{Member: m}
}
