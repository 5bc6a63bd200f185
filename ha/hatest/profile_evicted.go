package hatest

import (
	"slices"
	"time"
)

// evicted is the profile of a store that ends the session of a leader because it is cut off, as
// Consul's autopilot does. Such a store records each renewal (safety 3.9), and its other sessions
// last for twice the lease (3.14). Each seed draws its modes.
const evicted Profile = "evicted"

// evictedFault isolates or freezes the primary's agent, and ends its session a little later. Mostly
// it injects a fault of another profile instead. It returns the time until the next fault.
func (w *World) evictedFault(n *node) time.Duration {
	switch l, draw := w.writableNode(), w.rng.IntN(12); {
	case w.isLeavingMaintenance():
		return 100 * time.Millisecond
	case w.failsafe.wantsCleanOutage || draw < 3 && w.hasProfile(Failsafe):
		return w.failsafeFault(n)
	case l == nil || l.agent == nil || draw < 7:
		w.ordinaryFault(n)
	case draw == 7:
		w.startMaintenance()
	case draw == 8:
		w.cutStoreAndReplaceAgent(l, n)
	case draw == 9:
		return w.lowerTTLAndLoseAgent()
	default:
		w.evict(l)
	}
	return w.randDuration(500*time.Millisecond, 25*time.Second)
}

// cutStoreAndReplaceAgent takes the store from the leader. The agent of n then forgets whether it
// has made a promise.
func (w *World) cutStoreAndReplaceAgent(l, n *node) {
	ttl := w.settings().TTL
	l.lastFaultAt = w.clock.Now
	w.cutStore(l, w.randDuration(ttl/2, 2*ttl))
	w.clock.After(w.randDuration(0, ttl/2), func() {
		if w.faultsActive && n != l {
			w.loseAgent(n, w.randDuration(50*time.Millisecond, time.Second))
			w.cutAll(l, w.randDuration(0, ttl))
		}
	})
}

// lowerTTLAndLoseAgent raises the ttl for a moment. The leader's agent is killed soon afterwards,
// when its guard may still have a deadline of the longer lease.
func (w *World) lowerTTLAndLoseAgent() time.Duration {
	ttl := w.settings().TTL
	setTTL := func(d time.Duration) { w.patchConfig(func(doc map[string]any) { doc["ttl"] = d.Seconds() }) }
	setTTL(2 * ttl)
	w.clock.After(ttl, func() { setTTL(ttl) })
	w.clock.After(ttl+w.randDuration(0, ttl/4), func() {
		if l := w.writableNode(); l != nil && w.faultsActive {
			w.loseAgent(l, 2*ttl)
		}
	})
	return 3 * ttl
}

func (w *World) evict(l *node) {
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
// session may then end early, whatever else happens to it. Some mixed clusters have such a store.
func (w *World) recordsRenewals() bool {
	return w.opts.Profile == evicted || w.opts.Profile == Mixed && w.opts.Seed%4 == 2 || w.isConsul
}
