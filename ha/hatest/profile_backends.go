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

// backendFault injects one of these faults, or two of them at almost the same moment.
func (w *World) backendFault(n *node) time.Duration {
	n = w.leaderOr(n)
	n.lastFaultAt = w.clock.Now
	switch w.rng.IntN(4) {
	case 0:
		w.killBackend(n)
	case 1:
		w.rejectAgentLogins(n, w.randDuration(time.Second, 40*time.Second))
	default:
		w.killBackend(n)
		w.clock.After(w.randDuration(0, 50*time.Millisecond), func() {
			w.requestHandover(w.nodes[w.rng.IntN(len(w.nodes))])
		})
	}
	return w.randDuration(10*time.Second, 40*time.Second)
}

// killBackend causes a crash restart: the postmaster ends all connections, including those of its
// standbys, and recovers from the WAL. Nothing is lost. The agent notices because its own session
// ends.
func (w *World) killBackend(n *node) {
	if !n.server.EndBackends() {
		return
	}
	w.logf("%s backend killed", n.name)
	if a, pid := n.agent, n.server.PID(); a != nil {
		w.clock.After(time.Millisecond, func() {
			a.deliver(ha.Disturbed{Postmaster: postgres.Postmaster{PID: pid, Start: uint64(pid)}})
		})
	}
}

// rejectAgentLogins makes the server reject the agent's logins, and only those, for d.
func (w *World) rejectAgentLogins(n *node, d time.Duration) {
	w.logf("%s lets its agent in no more for %s", n.name, d)
	n.refuseAgent(true)
	w.endFaultAfter(d, func() { n.refuseAgent(false); n.lastFaultAt = w.clock.Now })
}

func (n *node) refuseAgent(yes bool) {
	n.refusesAgent = yes
	n.server.Refuse(yes)
}

// maxWriteOutage is how long clients may wait for a writable server in the profile Backends.
const maxWriteOutage = 5 * time.Second

// checkWriteOutage checks that clients do not wait longer than maxWriteOutage.
func (w *World) checkWriteOutage(writable *node) {
	switch {
	case w.opts.Profile != Backends:
	case writable != nil:
		w.lastWritableAt = w.clock.Now
	case !w.lastWritableAt.IsZero() && w.clock.Now.Sub(w.lastWritableAt) > maxWriteOutage:
		w.violate("nobody takes writes for more than %s, although only backends were killed: %s",
			maxWriteOutage, w.describeNodes())
	}
}
