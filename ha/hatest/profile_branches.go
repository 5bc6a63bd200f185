package hatest

import "time"

// Branches is the profile in which primaries die with rows that nobody else has, and come back when
// their successor has died, too: the longest WAL is then not the one that must win (safety 3.2).
const Branches Profile = "branches"

// branchFault plays one such sequence, which takes about two minutes. It returns the time until the
// next.
func (w *World) branchFault() time.Duration {
	old := w.writableNode()
	if old == nil {
		return 5 * time.Second
	}
	alone := w.randDuration(5*time.Second, 25*time.Second)
	w.cutAll(old, alone)
	w.clock.After(alone, func() {
		old.lastFaultAt = w.clock.Now
		old.killHost()
	})
	// By then another node leads, and has written.
	second := alone + w.randDuration(35*time.Second, 55*time.Second)
	w.clock.After(second, func() {
		next := w.writableNode()
		if !w.faultsActive || next == nil || next == old {
			w.restartAgent(old, 0)
			return
		}
		next.lastFaultAt = w.clock.Now
		next.killHost()
		w.restartAgent(old, w.randDuration(0, 5*time.Second))
		w.restartAgent(next, w.randDuration(30*time.Second, 60*time.Second))
	})
	return second + w.randDuration(70*time.Second, 90*time.Second)
}
