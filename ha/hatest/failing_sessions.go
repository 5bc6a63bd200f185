package hatest

import (
	"github.com/tanist-ha/tanist/ha"
)

// checkStopForSessions checks a hand-over that ends the sessions that still work. The leader's new
// sessions must fail, and the successor's must not. An agent may not know yet of a fault that has
// just begun or ended.
func (w *World) checkStopForSessions(a *agent, action ha.Action) {
	stop, ok := action.(ha.RunTask)
	if !ok || stop.Successor == "" || stop.Task.Leftovers { // the last is a hand-over after a crash
		return
	}
	a.hasStoppedForSessions = true
	isKnown := func(n *node) bool {
		return w.clock.Now.Sub(laterOf(n.lastFaultAt, n.pausedUntil)) > w.longestLoopWait+w.settings().RetryTimeout
	}
	successor := w.node(stop.Successor)
	if successor != nil && w.opts.Profile == Namesakes && successor.memberName == w.nodes[0].memberName {
		successor = nil // the name does not say which of the two has answered
	}
	switch {
	case !a.n.server.Faults.RefusesSessions && isKnown(a.n):
		w.violate("%s hands over for failing sessions, and admits them", a.n.name)
	case successor != nil && successor.server.Faults.RefusesSessions && isKnown(successor):
		w.violate("%s hands over for failing sessions to %s, on which they fail too", a.n.name, successor.name)
	}
}
