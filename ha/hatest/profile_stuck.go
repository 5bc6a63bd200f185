package hatest

import (
	"time"

	"github.com/tanist-ha/tanist/ha"
)

// Stuck is the profile of planned operations on servers that do not stop: their clients hang on,
// and continue writing, until the stop is due and kills them.
const Stuck Profile = "stuck"

// stuckFault plays a planned operation on a server whose next stops fail.
func (w *World) stuckFault(n *node) {
	if l := w.writableNode(); l != nil {
		l.server.Faults.Stops = w.rng.IntN(3)
		if w.rng.IntN(3) == 0 { // the other nodes cannot see that it is still writable
			w.cutAll(l, w.randDuration(5*time.Second, 20*time.Second))
		}
	}
	w.plannedFault(n)
}

// isolateAfterRelease sometimes isolates a node right after it has released the leader key. The
// others then cannot learn whether its server stopped.
func (w *World) isolateAfterRelease(n *node, e ha.Event) {
	x, ok := e.(ha.Released)
	if ok && x.Fault == nil && w.faultsActive && w.opts.Profile == Stuck && w.rng.IntN(2) == 0 {
		n.lastFaultAt = w.clock.Now
		w.isolate(n, w.randDuration(5*time.Second, 20*time.Second))
	}
}
