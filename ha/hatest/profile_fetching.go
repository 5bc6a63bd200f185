package hatest

// fetching is the profile of busy primaries that crash or get SIGTERM, so that a standby has to
// fetch their last WAL (safety 7.10).
const fetching Profile = "fetching"

// fetchingFault ends the primary in one of those ways. A quarter of the time it injects an ordinary
// fault instead.
func (w *World) fetchingFault(n *node) {
	l, kind := w.writableNode(), w.rng.IntN(4)
	if l == nil || l.agent == nil || l.isExemptFromFaults() || kind == 0 {
		w.ordinaryFault(n)
		return
	}
	l.lastFaultAt = w.clock.Now
	if kind == 1 {
		w.terminateHost(l)
		return
	}
	w.logf("%s postmaster killed under load", l.name)
	l.server.Faults.Redo = longRedo
	l.server.CrashUnflushed(w.rng.IntN(2) == 0)
}
