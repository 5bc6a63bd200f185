package hatest

import (
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/postgres"
)

// Backends is the profile in which single backends are killed, so that servers restart under a
// running postmaster, and servers reject the agent's connections, while operators ask for
// switchovers. No row is lost by any of it, and clients never wait for long.
const Backends Profile = "backends"

// backendFault is one of these, or two of them at almost the same moment.
func (w *World) backendFault(n *node) time.Duration {
	n = w.leaderOr(n)
	n.touched = w.eng.Now
	switch w.rng.IntN(4) {
	case 0:
		w.killBackend(n)
	case 1:
		w.refuse(n, w.bounded(time.Second, 40*time.Second))
	default:
		w.killBackend(n)
		w.eng.After(w.bounded(0, 50*time.Millisecond), func() { w.request(w.nodes[w.rng.IntN(len(w.nodes))]) })
	}
	return w.bounded(10*time.Second, 40*time.Second)
}

// killBackend makes the server start anew: its postmaster ends all that is connected, its standbys
// among them, and recovers from the log. Nothing is lost. The end of the agent's own session tells
// of it.
func (w *World) killBackend(n *node) {
	if !n.server.EndBackends() {
		return
	}
	w.logf("%s backend killed", n.name)
	if a, pid := n.agent, n.server.PID(); a != nil {
		w.eng.After(time.Millisecond, func() {
			a.deliver(ha.Disturbed{Postmaster: postgres.Postmaster{PID: pid, Start: uint64(pid)}})
		})
	}
}

// refuse lets the server refuse the agent's logins, and no one else's.
func (w *World) refuse(n *node, d time.Duration) {
	w.logf("%s lets its agent in no more for %s", n.name, d)
	n.server.Refuse(true)
	w.eng.After(d, func() { n.server.Refuse(false); n.touched = w.eng.Now })
}

// longestPause is how long clients may wait for a server that takes writes where nothing happens
// but such faults and planned acts.
const longestPause = 5 * time.Second

// checkPause finds clients that wait for longer.
func (w *World) checkPause(writable *node) {
	switch {
	case w.opts.Profile != Backends:
	case writable != nil:
		w.written = w.eng.Now
	case !w.written.IsZero() && w.eng.Now.Sub(w.written) > longestPause:
		w.violate("nobody takes writes for more than %s, although only backends were killed: %s", longestPause, w.situation())
	}
}
