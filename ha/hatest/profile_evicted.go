package hatest

import "slices"

// evicted is the profile of a store that ends the session of a leader because it is cut off, as
// Consul's autopilot does. Such a store records each renewal (safety 3.9).
const evicted Profile = "evicted"

// evictedFault isolates or freezes the primary's agent, and ends its session a little later. Half
// of the time it injects an ordinary fault instead.
func (w *World) evictedFault(n *node) {
	l := w.writableNode()
	if l == nil || l.agent == nil || w.rng.IntN(2) == 0 {
		w.ordinaryFault(n)
		return
	}
	l.lastFaultAt = w.clock.Now
	v := l.agent.machine.View()
	session, ttl := v.Session.ID, v.Settings.TTL
	if w.rng.IntN(4) == 0 {
		w.pauseAgent(l, w.randDuration(ttl/2, 2*ttl))
	}
	w.isolate(l, w.randDuration(ttl/2, 2*ttl))
	w.clock.After(w.randDuration(0, ttl/2), func() {
		if w.faultsActive && slices.Contains(w.store.Sessions(), session) {
			w.logf("the store ends session %s of %s, which it does not reach", session, l.name)
			w.markAllFaulted()
			w.store.EndSession(session)
		}
	})
}

// recordsRenewals reports whether candidates can see for how long the last leader may write. Its
// session may then end early, whatever else happens to it.
func (w *World) recordsRenewals() bool { return w.opts.Profile == evicted }
