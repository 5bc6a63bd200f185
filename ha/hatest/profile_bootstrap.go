package hatest

import (
	"time"

	"github.com/tanist-ha/tanist/ha"
)

// Founding is the profile in which everything goes wrong while the cluster is being bootstrapped:
// bootstrapping nodes die, freeze and lose their session between initdb and the first client, the
// store forgets which node is bootstrapping, and several nodes bootstrap at once.
const Founding Profile = "founding"

// bootstrapFaultPeriod is how long faults are injected in that profile.
const bootstrapFaultPeriod = 90 * time.Second

// bootstrapFault injects a fault during the bootstrap, most often into a node that bootstraps. It
// returns the time until the next fault.
func (w *World) bootstrapFault(n *node) time.Duration {
	for _, x := range w.nodes {
		if a := x.agent; a != nil && a.machine.View().Initialize != (ha.ClaimView{}) && w.rng.IntN(3) != 0 {
			n = x
		}
	}
	n.lastFaultAt = w.clock.Now
	switch w.rng.IntN(9) {
	case 0:
		n.killAgent()
		w.restartAgent(n, w.randDuration(50*time.Millisecond, 40*time.Second))
	case 1:
		w.pauseAgent(n, w.randDuration(time.Second, 60*time.Second))
	case 2:
		n.killHost()
		w.restartAgent(n, w.randDuration(time.Second, 40*time.Second))
	case 3:
		w.cutStore(n, w.randDuration(time.Second, 50*time.Second))
	case 4:
		w.storeOutage(w.randDuration(time.Second, 45*time.Second))
	case 5:
		w.loseMessages(w.randDuration(time.Second, 30*time.Second))
	case 6:
		w.endSession()
	case 7:
		w.stopAgent(n)
	case 8:
		w.logf("%s postmaster killed", n.name)
		n.server.Kill()
	}
	return w.randDuration(20*time.Millisecond, 6*time.Second)
}
