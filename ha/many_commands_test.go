package ha_test

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha"
)

// Each reply is a decision, so one observation may cause any number of them.
func TestManyRepliesAreNoOverrun(t *testing.T) {
	const readers = 3 * ha.MaxSteps
	s := situation(t, idleLeader, nil)
	m := ha.NewMachine(s.View.Self, s.View.Settings, nil, nil)
	*m.View() = s.View
	now := s.Now.Add(time.Millisecond)
	var observation ha.Request
	for id := range uint64(readers) {
		requests, _ := m.Step(now, ha.Commanded{ID: id + 1, Command: ha.Look{}})
		for _, r := range requests {
			if _, ok := r.Action.(ha.Observe); ok {
				observation = r
			}
		}
	}
	requests, _ := m.Step(now, ha.Observed{ID: observation.ID, Sent: observation.Sent, Observation: s.View.Local.Obs})
	replies := 0
	for _, r := range requests {
		if _, ok := r.Action.(ha.Reply); ok {
			replies++
		}
	}
	if replies != readers || m.Overruns() != 0 {
		t.Errorf("%d replies to %d readers, and %d overruns", replies, readers, m.Overruns())
	}
}
