package rules

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/ha/internal/state"
)

// higherPriorityReplyTimeout is how long to wait for the reply of a member with a higher
// failover_priority when another one already has all WAL.
const higherPriorityReplyTimeout = 2 * state.RetryInterval

// handoverGrace is how much longer than Settings.HandoverTimeout a hand-over waits for a standby
// whose position advances. With an archive, PostgreSQL pads the last WAL segment at a shutdown, and
// up to a whole segment has to travel.
const handoverGrace = time.Minute

// possibleSuccessors names the members that may lead after a planned stop. An old answer excludes
// none: it may be from the member's last shutdown.
func possibleSuccessors(now time.Time, v *state.View, named string) (names []string) {
	for _, m := range handoverCandidates(v, named) {
		p := v.Peers[m.Name]
		if !p.Answer.Reachable || !v.Before(now, p.At.Add(maxReplyAge)) || v.Candidate(&m, &p.Answer).Barred() == "" {
			names = append(names, m.Name)
		}
	}
	return names
}

// handoverDeadline is when a standby must have received the end of the WAL (safety 7.3).
func handoverDeadline(v *state.View) time.Time {
	h := v.Handover
	extra := time.Duration(0)
	if h.Advanced.After(h.EndAt) {
		extra = min(h.Advanced.Sub(h.EndAt), handoverGrace)
	}
	return h.EndAt.Add(v.Settings.HandoverTimeout + extra)
}

// awaitsSyncSuccessor reports whether only a member outside /sync has all WAL so far, while one
// in /sync still has time to receive it (safety 7.5).
func awaitsSyncSuccessor(now time.Time, v *state.View) bool {
	h, key := v.Handover, v.SyncKey()
	return h.Reached != "" && !key.Lists(h.Reached) &&
		slices.ContainsFunc(possibleSuccessors(now, v, h.Candidate), key.Lists) &&
		v.Before(now, handoverDeadline(v))
}
