package hatest

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/postgres"
)

// embedded is the profile of the generated cluster, whose agents host the store: it has a quorum
// only while most of them run. A cluster of two members has a witness. The ttl is 3, 5 or 10.
const embedded Profile = "embedded"

func embeddedConfig(seed uint64) string {
	return []string{
		`{"ttl":3,"loop_wait":1,"retry_timeout":1}`,
		`{"ttl":5,"loop_wait":1,"retry_timeout":2}`,
		`{"ttl":10,"loop_wait":2,"retry_timeout":3}`,
	}[seed%3]
}

// drawEmbeddedModes is drawModes for this profile. Most of its clusters are asynchronous and in
// failsafe mode, as the generated one is.
func drawEmbeddedModes(seed uint64, config string) (mix []feature, _ string) {
	rng := rand.New(rand.NewPCG(seed, 0x6d_6978))
	mix = slices.DeleteFunc(features(), func(f feature) bool {
		isRare := rng.IntN(4) == 0
		return !(f.name == Synchronous && isRare || f.name == Failsafe && !isRare)
	})
	return mix, configOfMix(rng, mix, config)
}

func embeddedNodes(seed uint64) int { return []int{3, 2, 3, 3, 2, 3, 5}[seed%7] }

// quorum is the state of an embedded store.
type quorum struct {
	isLost        bool
	isWitnessDown bool
	renewedAt     time.Time // when the sessions last got their whole TTL
}

// followQuorum stops and resumes the store. Without a quorum no session expires, and each has its
// whole TTL when the quorum returns, as in etcd.
func (w *World) followQuorum() {
	q, voters, up := &w.quorum, len(w.nodes), 0
	for _, n := range w.nodes {
		if n.agent != nil && !n.storeCut && !n.frozen {
			up++
		}
	}
	if voters == 2 {
		if voters++; !q.isWitnessDown {
			up++
		}
	}
	isLost := 2*up <= voters
	if isLost != q.isLost {
		w.logf("the store has %d of %d members", up, voters)
		w.markAllFaulted()
	}
	if isLost != q.isLost || isLost && w.clock.Now.Sub(q.renewedAt) > time.Second {
		q.renewedAt = w.clock.Now
		w.store.RestartSessions()
		w.scheduleExpiry()
	}
	if isLost || q.isLost {
		w.storeDown, q.isLost = isLost, isLost
	}
}

// embeddedIncidents are those that the profile draws beside the shared ones.
var embeddedIncidents = []sharedFault{
	{interrupts, (*World).loseTwoHosts},
	{interrupts, (*World).shutDownInTurn},
	{interrupts, (*World).unplugBriefly},
	{interrupts, (*World).stallHost},
	{interrupts, (*World).loseWitness},
}

func (w *World) embeddedFault(n *node) {
	if w.rng.IntN(3) == 0 {
		w.ordinaryFault(n)
		return
	}
	w.drawFault(embeddedIncidents)
}

// loseTwoHosts cuts the power of a member, and of the primary a moment later. The first comes back
// soon, also in a hold.
func (w *World) loseTwoHosts(_ *node, d time.Duration) {
	first, primary := w.randNode(), w.writableNode()
	if primary == nil || first == primary {
		return
	}
	first.lastFaultAt = w.clock.Now
	first.killHost()
	w.clock.After(w.randDuration(5*time.Second, 20*time.Second), first.startAgentIfDown)
	w.clock.After(w.randDuration(0, time.Second), func() {
		if w.healedAt.IsZero() && !primary.isExemptFromFaults() {
			primary.lastFaultAt = w.clock.Now
			w.loseHost(primary, d)
		}
	})
}

// shutDownInTurn shuts all hosts down in a random order. All but n come back also in a hold.
func (w *World) shutDownInTurn(n *node, d time.Duration) {
	for _, x := range w.nodes {
		back := w.randDuration(10*time.Second, 30*time.Second)
		w.clock.After(w.randDuration(0, 5*time.Second), func() {
			if !w.healedAt.IsZero() {
				return
			}
			x.lastFaultAt = w.clock.Now
			w.stopAgentAnd(x, func() {
				if x == n {
					w.loseHost(x, d)
					return
				}
				x.killHost()
				w.clock.After(back, x.startAgentIfDown)
			})
		})
	}
}

// unplugBriefly isolates a host for about as long as its guard lets its server run.
func (w *World) unplugBriefly(n *node, _ time.Duration) {
	ttl := w.settings().TTL
	w.isolate(n, w.randDuration(ttl/2, ttl))
}

// stallHost stalls a host until its guard fires, but not until its key expires. It sends no WAL
// meanwhile, and may be unable to start a new guard afterwards.
func (w *World) stallHost(n *node, _ time.Duration) {
	ttl := w.settings().TTL
	w.cutAll(n, ttl)
	w.pauseAgent(n, w.randDuration(ttl*6/10, ttl*8/10))
	n.guardStartFailures = 3 * w.rng.IntN(2)
}

func (w *World) loseWitness(_ *node, d time.Duration) {
	if len(w.nodes) == 2 {
		w.logf("the witness is down for %s", d)
		w.quorum.isWitnessDown = true
		w.endFaultAfter(d, func() { w.quorum.isWitnessDown = false })
	}
}

// shutdownRecord says how the server of a member with an embedded store was last shut down, until
// it has a primary again (safety 3.11).
type shutdownRecord struct {
	wasClean     bool // its agent has started on a server that was shut down cleanly
	followedLoss bool // its primary was lost before that shutdown
	isNoted      bool // the last stop was such a shutdown
}

// isPrimaryOutOfReach reports whether the last leader, of which n knows, has neither an
// agent nor a server that n could hear from.
func (n *node) isPrimaryOutOfReach() bool {
	p := n.w.lastHolder
	return p != nil && p != n && n.agent.readLeaderAt.After(n.w.lastAcquireAt) &&
		!n.w.clock.Now.Before(n.slowUntil) &&
		(p.agent == nil && p.server.PID() == 0 && p.addressHeir == nil || !n.Reaches(p.name))
}

// noteShutdown follows the tasks that an agent begins.
func (a *agent) noteShutdown(action ha.Action) {
	s := &a.n.shutdown
	switch x, _ := action.(ha.RunTask); {
	case x.Task.Kind == postgres.TaskStart:
		s.isNoted = false
	case x.Task.Kind == postgres.TaskStop && x.Why == ha.WhyShutdown:
		o := a.n.server.Observe()
		s.isNoted = o.SQL != nil && a.hadLostPrimary && a.n.isPrimaryOutOfReach() && (!s.wasClean || s.followedLoss) &&
			a.n.w.syncKey() == nil
	}
}

// noteAgentStart records what a new agent finds.
func (n *node) noteAgentStart() {
	c := n.server.Observe().Control
	isClean := c != nil && (c.State == postgres.ControlShutDown || c.State == postgres.ControlShutDownInRecovery)
	n.shutdown.wasClean = n.w.isEmbedded && n.server.PID() == 0 && isClean
	n.shutdown.followedLoss = n.shutdown.isNoted
}

// noteActivePrimary ends the records of the members that have a primary again.
func (w *World) noteActivePrimary(primary *node) {
	for _, n := range w.nodes {
		if n.shutdown.wasClean && (n == primary || n.server.StreamsFrom(primary.server)) {
			n.shutdown = shutdownRecord{}
		}
	}
}
