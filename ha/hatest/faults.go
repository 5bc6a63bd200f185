package hatest

import (
	"context"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/postgres/pgmodel"
)

// nextFault lets one thing go wrong, and asks for the next.
func (w *World) nextFault() {
	if !w.faulty {
		return
	}
	w.eng.After(w.profileFault(w.nodes[w.rng.IntN(len(w.nodes))]), w.nextFault)
}

// profileFault plays one fault of the run's profile, and returns the time until the next.
func (w *World) profileFault(n *node) time.Duration {
	switch w.opts.Profile {
	case Planned:
		w.plannedFault(n)
		return w.bounded(5*time.Second, 60*time.Second)
	case Combined:
		return w.combinedFault(n)
	case StandbyCluster:
		return w.standbyClusterFault(n)
	case Founding:
		return w.foundingFault(n)
	case Freezes:
		return w.freezeFault(n)
	case Failsafe:
		return w.failsafeFault(n)
	case Stale:
		return w.staleFault()
	case Cached:
		return w.cachedFault(n)
	case Elections:
		return w.electionFault()
	case Terms:
		return w.termsFault(n)
	case Namesakes:
		return w.namesakeFault(n)
	case Backends:
		return w.backendFault(n)
	case Operators:
		return w.operatorsFault(n)
	case restarted:
		return w.restartedFault(n)
	case Branches:
		return w.branchFault()
	case Late, Touches:
		w.lateFault(n)
	case Watched:
		w.watchdogFault(n)
	case Odd:
		w.oddFault(n)
	case Stuck:
		w.stuckFault(n)
	case Lingering:
		w.lingeringFault(n)
	case Wiped:
		w.wipedFault(n)
	case Resized:
		w.resize()
		w.fault(n)
	case Synchronous:
		w.synchronousFault(n)
	case Mixed:
		w.mixedFault(n)
	default:
		w.fault(n)
	}
	return w.bounded(500*time.Millisecond, 25*time.Second)
}

// leaderOr is the node that leads, half of the time.
func (w *World) leaderOr(n *node) *node {
	if w.rng.IntN(2) == 0 {
		for _, x := range w.nodes {
			if x.server.Writable() {
				return x
			}
		}
	}
	return n
}

func (w *World) fault(n *node) {
	n = w.leaderOr(n)
	n.touched = w.eng.Now
	switch w.rng.IntN(14) {
	case 0:
		back := w.bounded(100*time.Millisecond, 50*time.Second)
		if !n.spared() {
			n.killAgent()
			w.restartAgent(n, back)
		}
	case 1:
		w.pause(n, w.bounded(time.Second, 60*time.Second))
	case 2:
		w.logf("%s postmaster killed", n.name)
		n.crash()
	case 3:
		n.killHost()
		w.restartAgent(n, w.bounded(time.Second, 60*time.Second))
	case 4:
		w.cutStore(n, w.bounded(time.Second, 50*time.Second))
	case 5:
		w.cutPeers(n, w.bounded(time.Second, 50*time.Second))
	case 6:
		w.isolate(n, w.bounded(time.Second, 60*time.Second))
	case 7:
		w.outage(w.bounded(time.Second, 45*time.Second))
	case 8:
		w.loss(w.bounded(time.Second, 40*time.Second))
	case 9:
		n.server.Faults.Starts = w.rng.IntN(3)
		n.server.Faults.Stops = w.rng.IntN(3)
		n.server.Faults.Promotes = w.rng.IntN(3)
		n.server.Faults.Rewinds = w.rng.IntN(3)
	case 10:
		n.server.Faults.Slow = w.bounded(0, 3*time.Second)
		w.eng.After(w.bounded(time.Second, 60*time.Second), func() { n.server.Faults.Slow = 0 })
	case 11:
		w.request(n)
	case 12:
		w.stopAgent(n)
	case 13:
		w.endSession()
	}
}

func (w *World) plannedFault(n *node) {
	n.touched = w.eng.Now
	switch w.rng.IntN(3) {
	case 0:
		w.stopAgent(w.leaderOr(n))
	default:
		w.request(n)
	}
}

// restartAgent starts the agent of n again in a while.
func (w *World) restartAgent(n *node, d time.Duration) {
	w.eng.After(d, func() {
		if n.agent == nil && !n.gone {
			n.touched = w.eng.Now
			n.startAgent()
		}
	})
}

func (w *World) pause(n *node, d time.Duration) {
	if n.agent == nil || n.frozen || n.spared() {
		return
	}
	w.logf("%s agent paused for %s", n.name, d)
	if until := w.eng.Now.Add(d); until.After(n.pausedUntil) { // a second pause does not end the first
		n.pausedUntil = until
	}
	a := n.agent
	w.eng.After(d, func() { n.touched = w.eng.Now; a.deliver(ha.Tick{}) })
}

func (w *World) cutStore(n *node, d time.Duration) {
	w.logf("%s cut off from the store for %s", n.name, d)
	n.storeCut = true
	w.eng.After(d, func() { n.storeCut, n.touched, n.reachedStore = false, w.eng.Now, w.eng.Now })
}

// cutPeers cuts links of n to some other nodes, perhaps in one direction only.
func (w *World) cutPeers(n *node, d time.Duration) {
	for _, o := range w.nodes {
		if o == n || w.rng.IntN(3) == 0 {
			continue
		}
		one, other := w.rng.IntN(2) == 0, w.rng.IntN(2) == 0
		w.logf("%s to %s cut %v, back %v, for %s", n.name, o.name, one, other, d)
		o.touched = w.eng.Now
		n.cut[o.name], o.cut[n.name] = one, other
		w.eng.After(d, func() {
			n.cut[o.name], o.cut[n.name] = false, false
			n.touched, o.touched = w.eng.Now, w.eng.Now
		})
	}
}

func (w *World) isolate(n *node, d time.Duration) {
	w.cutStore(n, d)
	for _, o := range w.nodes {
		if o != n {
			n.cut[o.name], o.cut[n.name] = true, true
			w.eng.After(d, func() { n.cut[o.name], o.cut[n.name] = false, false; n.touched = w.eng.Now })
		}
	}
}

func (w *World) outage(d time.Duration) {
	w.logf("the store is away for %s", d)
	w.storeDown = true
	w.eng.After(d, func() { w.storeDown = false; w.touchAll() })
}

func (w *World) loss(d time.Duration) {
	w.logf("messages are lost and late for %s", d)
	w.lossy = true
	w.eng.After(d, func() { w.lossy = false; w.touchAll() })
}

func (w *World) touchAll() {
	for _, n := range w.nodes {
		n.touched = w.eng.Now
	}
}

// request is an operator who asks for a switchover or failover.
func (w *World) request(n *node) {
	c, err := w.cluster()
	if err != nil || c.Leader == nil {
		return
	}
	f := dcs.Failover{Leader: c.Leader.Name}
	if w.rng.IntN(2) == 0 {
		f.Candidate = n.name
	}
	if w.opts.Profile != Planned && w.opts.Profile != Backends && w.rng.IntN(3) == 0 {
		f = dcs.Failover{Candidate: n.name}
		w.operatorUntil = w.eng.Now.Add(time.Minute)
	}
	if f.Candidate == c.Leader.Name {
		return
	}
	prev := dcs.Version(0)
	if c.Failover != nil {
		prev = c.Failover.Version
	}
	w.logf("operator: leader %q candidate %q", f.Leader, f.Candidate)
	_ = w.admin.PutFailover(context.Background(), prev, f)
}

// stopAgent ends an agent in order; it is started again later.
func (w *World) stopAgent(n *node) {
	if n.agent == nil {
		return
	}
	w.logf("%s agent asked to end", n.name)
	w.mustEnd(n.agent, w.eng.Now)
	n.agent.deliver(ha.ShutdownAsked{})
}

// endSession ends some session early, as a deposed leader of the store or an operator may do.
func (w *World) endSession() {
	if ids := w.store.Sessions(); len(ids) > 0 {
		id := ids[w.rng.IntN(len(ids))]
		if c, err := w.cluster(); err == nil && c.Leader != nil && c.Leader.Meta.Session == id {
			// An early end together with an agent that cannot notice is a numbered assumption
			// (safety 1.7).
			blind := func(n *node) bool {
				// a namesake may hold the key
				leads := n.name == c.Leader.Name || n.called == c.Leader.Name && n.server.PID() != 0
				return leads && (n.agent == nil || n.storeCut || w.eng.Now.Before(n.pausedUntil))
			}
			if slices.ContainsFunc(w.nodes, blind) || w.lossy || w.storeDown || w.refuses {
				return
			}
		}
		for _, n := range w.nodes {
			if a := n.agent; a != nil && a.machine.View().Session.ID == id {
				n.ended = id
			}
		}
		w.logf("the store ends session %s early", id)
		w.touchAll()
		w.store.EndSession(id)
	}
}

// heal ends all faults.
func (w *World) heal() {
	w.logf("faults end")
	w.healed = w.eng.Now
	w.storeDown, w.lossy = false, false
	w.removeNamesake()
	w.settle()
	w.resume()
	w.resumeMembers()
	w.touchAll()
	for _, n := range w.nodes {
		n.storeCut, n.unarmed, n.server.Faults = false, 0, pgmodel.Faults{}
		for _, g := range n.guards {
			g.until = w.eng.Now
			g.thaw()
		}
		n.thaw()
		n.server.CatchUp()
		for _, o := range w.nodes {
			n.cut[o.name] = false
		}
		if n.pausedUntil.After(w.eng.Now) {
			n.backlogUntil, n.pausedUntil = n.pausedUntil, w.eng.Now
			n.agent.deliver(ha.Tick{})
		}
		if n.agent == nil && !n.gone {
			n.startAgent()
		}
	}
}
