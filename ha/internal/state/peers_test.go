package state

import (
	"testing"
	"time"
)

// An election waits for a member without a position, counted from Undecided. A candidate that has
// polled nobody for a while must not count the time in which that member was away.
func TestAnOutageThatNoPollHasSeenRestartsTheWaitForAPosition(t *testing.T) {
	first := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		name, startID string
		after         time.Duration
		restarts      bool
	}{
		{"the next poll", "a-1", UndecidedPollInterval, false},
		{"a poll of the next election", "a-1", time.Minute, true},
		{"another agent", "a-2", UndecidedPollInterval, true},
	} {
		var p PeerView
		p.recordAnswer(first, &PeerAnswered{Sent: first, Answer: PeerAnswer{Reachable: true, StartID: "a-1"}})
		now := first.Add(c.after)
		p.recordAnswer(now, &PeerAnswered{Sent: now, Answer: PeerAnswer{Reachable: true, StartID: c.startID}})
		if p.Undecided.IsZero() || p.Undecided.Equal(now) != c.restarts {
			t.Errorf("%s: the wait counts from %v", c.name, p.Undecided)
		}
	}
}
