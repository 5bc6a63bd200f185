package hatest

import (
	"time"

	"github.com/tanist-ha/tanist/ha"
)

// Late is the profile in which the store's answers are often late, up to the deadline of their
// request, and the store is then unreachable for longer than a ttl: what a node believes about its
// authority has to be right to the second.
const Late Profile = "late"

// replyDelay is how long the store's answer to a request travels.
func (w *World) replyDelay(r ha.Request) time.Duration {
	soon := w.randDuration(200*time.Microsecond, 4*time.Millisecond)
	if w.opts.Profile != Late || w.rng.IntN(4) != 0 {
		return soon
	}
	return max(soon, w.randDuration(0, r.Deadline.Sub(w.clock.Now)-10*time.Millisecond))
}

// lateFault takes the store away, from one node or from all, or stops or kills an agent.
func (w *World) lateFault(n *node) {
	n = w.leaderOr(n)
	n.lastFaultAt = w.clock.Now
	long := w.randDuration(2*time.Second, 60*time.Second)
	switch w.rng.IntN(8) {
	case 0, 1, 2:
		w.cutStore(n, long)
	case 3:
		w.storeOutage(long)
	case 4:
		w.pauseAgent(n, long)
	default: // nobody waits for a dead agent's answer, so only its guard's deadline counts
		w.loseAgent(n, long)
	}
}
