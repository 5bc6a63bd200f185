package hatest

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/postgres/pgmodel"
)

// nextFault injects one fault, and schedules the next.
func (w *World) nextFault() {
	switch {
	case !w.healedAt.IsZero():
	case w.hold.isOn || w.opts.Profile == lasting:
		w.clock.After(5*time.Second, w.nextFault)
	case w.drawsAny() && !w.failsafe.wantsCleanOutage && w.rng.IntN(8) == 0:
		w.drawFault([][]sharedFault{conditions, incidents}[w.rng.IntN(2)])
		w.clock.After(w.randDuration(0, 10*time.Second), w.nextFault)
	default:
		w.clock.After(w.profileFault(w.randNode()), w.nextFault)
	}
}

// profileFault plays one fault of the run's profile, and returns the time until the next.
func (w *World) profileFault(n *node) time.Duration {
	switch w.opts.Profile {
	case Planned:
		if w.rng.IntN(6) == 0 {
			w.restartWithBadSetting()
		} else {
			w.plannedFault(n)
		}
		return w.randDuration(5*time.Second, 60*time.Second)
	case Combined:
		return w.combinedFault(n)
	case StandbyCluster:
		return w.standbyClusterFault(n)
	case Founding:
		return w.bootstrapFault(n)
	case Freezes:
		return w.freezeFault(n)
	case Failsafe:
		return w.failsafeFault(n)
	case unlisted:
		return w.unlistedFault(n)
	case Stale:
		return w.staleFault()
	case Cached:
		return w.cachedFault(n)
	case Elections:
		return w.electionFault()
	case Terms:
		return w.termsFault(n)
	case Namesakes:
		return w.duplicateNameFault(n)
	case Backends:
		return w.backendFault(n)
	case Operators:
		return w.operatorsFault(n)
	case restarted:
		return w.restartedFault(n)
	case switching:
		return w.switchingFault(n)
	case routed:
		return w.routedFault(n)
	case evicted:
		return w.evictedFault(n)
	case slowReading:
		return w.slowReadFault(n)
	case hungDisks:
		return w.hungDiskFault(n)
	case Branches:
		return w.branchFault()
	case Late, Touches:
		w.lateFault(n)
	case throttled:
		w.throttledFault(n)
	case fetching:
		w.fetchingFault(n)
	case embedded:
		w.embeddedFault(n)
	case Watched:
		w.watchdogFault(n)
	case Odd:
		w.unusualFault(n)
	case Stuck:
		w.stuckFault(n)
	case Lingering:
		w.lingeringFault(n)
	case Wiped:
		w.wipedFault(n)
	case Resized:
		w.changeMaxConnections()
		w.ordinaryFault(n)
	case Synchronous:
		w.synchronousFault(n)
	case sited:
		w.sitedFault(n)
	case Mixed:
		w.mixedFault(n)
	default:
		w.ordinaryFault(n)
	}
	return w.randDuration(500*time.Millisecond, 25*time.Second)
}

// leaderOr returns the writable node half of the time, and n otherwise.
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

// writableNode is the node that takes writes now, or nil.
func (w *World) writableNode() *node {
	for _, n := range w.nodes {
		if n.server.Writable() {
			return n
		}
	}
	return nil
}

// cutAll cuts every link of n to other nodes, but not to the store.
func (w *World) cutAll(n *node, d time.Duration) {
	w.logf("%s cut off from the other nodes for %s", n.name, d)
	for _, o := range w.nodes {
		if o != n {
			n.cut[o.name], o.cut[n.name] = true, true
			w.endFaultAfter(d, func() { n.cut[o.name], o.cut[n.name], n.reconnectedAt = false, false, w.clock.Now })
		}
	}
}

// ordinaryFault injects one of the faults that most profiles share.
func (w *World) ordinaryFault(n *node) {
	n = w.leaderOr(n)
	n.lastFaultAt = w.clock.Now
	switch w.rng.IntN(14) {
	case 0:
		w.loseAgent(n, w.randDuration(100*time.Millisecond, 50*time.Second))
	case 1:
		w.pauseAgent(n, w.randDuration(time.Second, 60*time.Second))
	case 2:
		w.logf("%s postmaster killed", n.name)
		n.crash()
	case 3:
		n.killHost()
		w.restartAgent(n, w.randDuration(time.Second, 60*time.Second))
	case 4:
		w.cutStore(n, w.randDuration(time.Second, 50*time.Second))
	case 5:
		w.cutPeers(n, w.randDuration(time.Second, 50*time.Second))
	case 6:
		w.isolate(n, w.randDuration(time.Second, 60*time.Second))
	case 7:
		w.storeOutage(w.randDuration(time.Second, 45*time.Second))
	case 8:
		w.loseMessages(w.randDuration(time.Second, 40*time.Second))
	case 9:
		n.server.Faults.Starts = w.rng.IntN(3)
		n.server.Faults.Stops = w.rng.IntN(3)
		n.server.Faults.Promotes = w.rng.IntN(3)
		n.server.Faults.Rewinds = w.rng.IntN(3)
	case 10:
		n.server.Faults.Slow = max(n.server.Faults.Slow, w.randDuration(0, 3*time.Second))
		w.endFaultAfter(w.randDuration(time.Second, 60*time.Second), n.endSlowTasks)
	case 11:
		w.requestHandover(n)
	case 12:
		if n.server.Writable() && n.server.PID()%2 == 1 && !n.isPatroni {
			w.terminateHost(n)
		} else {
			w.stopAgent(n)
		}
	case 13:
		w.endSession()
	}
}

func (w *World) plannedFault(n *node) {
	n.lastFaultAt = w.clock.Now
	switch w.rng.IntN(3) {
	case 0:
		w.stopAgent(w.leaderOr(n))
	default:
		w.requestHandover(n)
	}
}

// restartWithBadSetting restarts the primary while its standbys lag. It starts only with its
// previous settings.
func (w *World) restartWithBadSetting() {
	for _, n := range w.nodes {
		n.slowUntil = w.clock.Now.Add(4 * time.Second)
	}
	w.clock.After(time.Second, func() {
		if n := w.writableNode(); n != nil && w.faultsActive {
			n.lastFaultAt, n.server.Faults.Starts = w.clock.Now, 1
			w.sendCommand(n, ha.Restart{})
		}
	})
}

// loseAgent kills the agent of n, unless that is exempt, and starts the next one after d.
func (w *World) loseAgent(n *node, d time.Duration) {
	if !n.isExemptFromFaults() {
		n.lastFaultAt = w.clock.Now
		n.killAgent()
		w.restartAgent(n, d)
	}
}

// restartAgent starts the agent of n again in a while.
func (w *World) restartAgent(n *node, d time.Duration) { w.endFaultAfter(d, n.startAgentIfDown) }

func (n *node) startAgentIfDown() {
	if n.agent == nil && !n.isRemoved {
		n.lastFaultAt = n.w.clock.Now
		n.startAgent()
	}
}

func (w *World) pauseAgent(n *node, d time.Duration) {
	if n.agent == nil || n.frozen || n.isExemptFromFaults() {
		return
	}
	w.logf("%s agent paused for %s", n.name, d)
	if until := w.clock.Now.Add(d); until.After(n.pausedUntil) { // a second pause does not end the first
		n.pausedUntil = until
	}
	a := n.agent
	w.clock.After(d, func() { n.lastFaultAt = w.clock.Now; a.deliver(ha.Tick{}) })
}

func (w *World) cutStore(n *node, d time.Duration) {
	w.logf("%s cut off from the store for %s", n.name, d)
	n.storeCut = true
	w.endFaultAfter(d, func() { n.storeCut, n.lastFaultAt, n.storeCutEndedAt = false, w.clock.Now, w.clock.Now })
}

// cutPeers cuts links of n to some other nodes, perhaps in one direction only.
func (w *World) cutPeers(n *node, d time.Duration) {
	for _, o := range w.nodes {
		if o == n || w.rng.IntN(3) == 0 {
			continue
		}
		one, other := w.rng.IntN(2) == 0, w.rng.IntN(2) == 0
		w.logf("%s to %s cut %v, back %v, for %s", n.name, o.name, one, other, d)
		o.lastFaultAt = w.clock.Now
		n.cut[o.name], o.cut[n.name] = one, other
		w.endFaultAfter(d, func() {
			n.cut[o.name], o.cut[n.name] = false, false
			n.lastFaultAt, o.lastFaultAt = w.clock.Now, w.clock.Now
		})
	}
}

func (w *World) isolate(n *node, d time.Duration) {
	w.cutStore(n, d)
	for _, o := range w.nodes {
		if o != n {
			n.cut[o.name], o.cut[n.name] = true, true
			w.endFaultAfter(d, func() { n.cut[o.name], o.cut[n.name] = false, false; n.lastFaultAt = w.clock.Now })
		}
	}
}

func (w *World) storeOutage(d time.Duration) {
	w.logf("the store is away for %s", d)
	w.storeDown = true
	w.endFaultAfter(d, func() { w.storeDown = false; w.markAllFaulted() })
}

func (w *World) loseMessages(d time.Duration) {
	w.logf("messages are lost and late for %s", d)
	w.isLossy = true
	w.clock.After(d, func() { w.isLossy = false; w.markAllFaulted() })
}

func (w *World) markAllFaulted() {
	for _, n := range w.nodes {
		n.lastFaultAt = w.clock.Now
	}
}

// requestHandover simulates an operator who requests a switchover or a failover.
func (w *World) requestHandover(n *node) {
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
	}
	if f.Candidate == c.Leader.Name {
		return
	}
	w.logf("operator: leader %q candidate %q", f.Leader, f.Candidate)
	w.putFailover(f)
}

// stopAgent shuts an agent down cleanly. It is started again later.
func (w *World) stopAgent(n *node) {
	if n.agent == nil {
		return
	}
	w.logf("%s agent asked to end", n.name)
	w.expectExit(n.agent, w.clock.Now)
	n.agent.hadLostPrimary = !n.agent.isExiting && n.isPrimaryOutOfReach()
	n.agent.isExiting = true
	n.agent.deliver(ha.ShutdownAsked{})
}

// endSession ends some session early, as a deposed leader of the store or an operator may do.
func (w *World) endSession() {
	if ids := w.store.Sessions(); len(ids) > 0 {
		id := ids[w.rng.IntN(len(ids))]
		c, err := w.cluster()
		if err == nil && c.Leader != nil && c.Leader.Meta.Session == id && !w.recordsRenewals() {
			// An early end together with an agent that cannot notice is a numbered assumption
			// (safety 1.7).
			cannotNotice := func(n *node) bool {
				// a namesake may hold the key
				leads := n.name == c.Leader.Name || n.memberName == c.Leader.Name && n.server.PID() != 0
				return leads && (n.agent == nil || n.storeCut || w.clock.Now.Before(n.pausedUntil))
			}
			if slices.ContainsFunc(w.nodes, cannotNotice) || w.isLossy || w.storeDown || w.storeRefuses {
				w.exempt(exemptEndedSession)
				return
			}
		}
		for _, n := range w.nodes {
			if a := n.agent; a != nil && a.machine.View().Session.ID == id {
				n.endedSession = id
			}
		}
		w.logf("the store ends session %s early", id)
		w.markAllFaulted()
		w.store.EndSession(id)
	}
}

// endFaults ends all faults.
func (w *World) endFaults() {
	w.logf("faults end")
	w.healedAt = w.clock.Now
	for _, n := range w.nodes {
		w.calmAt = laterOf(laterOf(w.calmAt, w.healedAt), n.slowWorkUntil())
	}
	w.storeDown, w.isLossy, w.quorum.isWitnessDown = false, false, false
	w.removeDuplicateNode()
	w.endUnusualFaults()
	w.endMaintenance()
	w.resumeMembers()
	w.markAllFaulted()
	for _, n := range w.nodes {
		n.endSlowTasks()
		n.refuseAgent(false)
		n.storeCut, n.guardStartFailures, n.server.Faults = false, 0, pgmodel.Faults{}
		n.guardsDelayedUntil = time.Time{}
		for _, g := range n.guards {
			g.frozenUntil = w.clock.Now
			g.thaw()
		}
		n.thaw()
		n.server.CatchUp()
		for _, o := range w.nodes {
			n.cut[o.name] = false
		}
		if n.pausedUntil.After(w.clock.Now) {
			n.backlogUntil, n.pausedUntil = n.pausedUntil, w.clock.Now
			n.agent.deliver(ha.Tick{})
		}
		if n.agent == nil && !n.isRemoved {
			n.startAgent()
		}
	}
}
