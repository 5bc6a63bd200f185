package rules

import (
	"math"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
)

// How old an answer may be before the member is asked again.
const (
	maxReplyAge   = 2 * time.Second
	maxAwaitedAge = time.Second // while a rule waits for the answer to change
	anyAge        = time.Duration(math.MaxInt64)
)

// ask returns the poll that gets an answer of m which was requested at or after since, and is
// younger than maxAge. It returns none if there is such an answer, if m is being asked, or if m is
// nil. The rules are evaluated again when the answer arrives, and when it gets too old.
func ask(now time.Time, v *state.View, m *dcs.Member, since time.Time, maxAge time.Duration) []state.Action {
	if m == nil || isBeingAsked(v, m.Name) || hasFreshAnswer(now, v, m.Name, since, maxAge) {
		return nil
	}
	return []state.Action{state.PollPeer{Member: *m}}
}

// isBeingAsked reports whether a request to the member is in progress.
func isBeingAsked(v *state.View, name string) bool { return v.Peers[name].Asking != 0 }

// wasAskedSince reports whether a request to the member began at or after since.
func wasAskedSince(v *state.View, name string, since time.Time) bool {
	p := v.Peers[name]
	return !p.Sent.Before(since) || !p.AskedAt.Before(since)
}

// hasAnswer reports whether the member's last answer was requested at or after since. That it could
// not be reached is an answer too.
func hasAnswer(v *state.View, name string, since time.Time) bool {
	p := v.Peers[name]
	return !p.At.IsZero() && !p.AskedAt.Before(since)
}

// hasFreshAnswer is hasAnswer for an answer that is younger than maxAge.
func hasFreshAnswer(now time.Time, v *state.View, name string, since time.Time, maxAge time.Duration) bool {
	return hasAnswer(v, name, since) && v.Before(now, v.Peers[name].At.Add(maxAge))
}
