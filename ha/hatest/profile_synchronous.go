package hatest

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/postgres"
)

// Synchronous is the profile of synchronous replication: all faults, while the mode changes now and
// then, and members are restarted or reinitialized. A row that was acknowledged is on every server
// that is elected (an operator who names one may lose rows).
const Synchronous Profile = "synchronous"

// synchronousModes are what an operator may set.
var synchronousModes = []map[string]any{
	{"synchronous_mode": "on"},
	{"synchronous_mode": "quorum"},
	{"synchronous_mode": "on", "synchronous_mode_strict": true},
	{"synchronous_mode": "quorum", "synchronous_mode_strict": true},
	{"synchronous_mode": "on", "synchronous_node_count": 2},
	{"synchronous_mode": "quorum", "synchronous_node_count": 2},
	{},
}

func synchronousConfig(seed uint64, config string) string {
	modes := synchronousModes[:len(synchronousModes)-1]
	return string(editJSON([]byte(config), setMode(modes[seed/3%uint64(len(modes))])))
}

// setMode changes the mode of a dynamic configuration.
func setMode(mode map[string]any) func(map[string]any) {
	return func(doc map[string]any) {
		maps.DeleteFunc(doc, func(key string, _ any) bool { return strings.HasPrefix(key, "synchronous_") })
		maps.Copy(doc, mode)
	}
}

func (w *World) synchronousFault(n *node) {
	switch w.rng.IntN(16) {
	case 0:
		w.patchConfig(setMode(synchronousModes[w.rng.IntN(len(synchronousModes))]))
	case 1:
		w.sendCommand(w.leaderOr(n), ha.Restart{})
	case 2:
		w.sendCommand(n, ha.Reinitialize{Force: w.rng.IntN(2) == 0})
	case 3:
		for _, x := range w.nodes { // the user's command forbids the next promotions
			x.server.Faults.PrePromotes = w.rng.IntN(3)
		}
		w.ordinaryFault(n)
	case 4:
		w.removeSyncNamesByHand(w.leaderOr(n))
	case 5:
		w.crashWhileCommitsWait()
	case 6:
		w.cancelWaits()
	case 7:
		n.server.Faults.Unapplied = w.rng.IntN(100)
		n.server.Faults.Reread = time.Duration(n.server.Faults.Unapplied) * 100 * time.Millisecond
		w.logf("%s replays %d records late", n.name, n.server.Faults.Unapplied)
	case 8:
		w.loseLeaderAheadOf(n)
	case 9:
		w.handOverToRefusingSuccessor(n)
	default:
		w.ordinaryFault(n)
	}
}

// handOverToRefusingSuccessor stops the leader's agent, while pre_promote refuses the first
// attempts of some members. Another fault follows, so that it may strike between two attempts.
func (w *World) handOverToRefusingSuccessor(n *node) {
	l := w.writableNode()
	if l == nil || l.isExemptFromFaults() {
		return
	}
	for _, x := range w.nodes {
		x.server.Faults.PrePromotes = w.rng.IntN(2)
	}
	l.lastFaultAt = w.clock.Now
	w.stopAgent(l)
	w.restartAgent(l, w.randDuration(5*time.Second, 60*time.Second))
	w.clock.After(w.randDuration(0, 3*time.Second), func() {
		if w.faultsActive && !w.isLeavingMaintenance() && !w.mustOutageStayClean() && w.rng.IntN(2) == 0 {
			w.ordinaryFault(n)
		}
	})
}

// crashWhileCommitsWait kills the primary's postmaster while it has rows that no standby has. The
// standbys may stay slow for longer than it waits for them.
func (w *World) crashWhileCommitsWait() {
	slow := w.clock.Now.Add(w.randDuration(2*time.Second, 50*time.Second))
	for _, n := range w.nodes {
		n.slowUntil = slow
	}
	w.clock.After(time.Second, func() {
		if n := w.writableNode(); n != nil && w.faultsActive {
			w.logf("%s postmaster killed while commits wait", n.name)
			n.lastFaultAt = w.clock.Now
			n.crash()
		}
	})
}

// loseLeaderAheadOf lets one standby fall behind. Then the leader's host fails, and that standby
// cannot poll the others' positions. Sometimes the leader's agent is restarted meanwhile, without
// the store.
func (w *World) loseLeaderAheadOf(n *node) {
	behind := w.randDuration(time.Second, 10*time.Second)
	n.slowUntil = w.clock.Now.Add(behind)
	if l := w.writableNode(); l != nil && !l.isExemptFromFaults() && w.rng.IntN(3) == 0 {
		l.lastFaultAt = w.clock.Now
		l.killAgent()
		w.cutStore(l, behind)
		w.restartAgent(l, 100*time.Millisecond)
	}
	w.clock.After(behind, func() {
		if l := w.writableNode(); l != nil && w.faultsActive {
			w.markAllFaulted()
			l.killHost()
			w.restartAgent(l, w.randDuration(time.Second, 60*time.Second))
			w.cutAll(n, w.randDuration(time.Second, 50*time.Second))
		}
	})
}

// cancelWaits lets all clients cancel the wait of their commits. The rows stay in the primary's
// WAL, and nothing is promised for them.
func (w *World) cancelWaits() {
	w.logf("%d waiting commits are cancelled", len(w.waitingCommits))
	w.waitingCommits = nil
}

// recordUnreplicatedRow notes the last row of a crashed primary that is started again in
// synchronous mode: the start makes it visible.
func (w *World) recordUnreplicatedRow(n *node) {
	c, err := w.cluster()
	known, o := n.agent.machine.View().Store.Cluster.Sync, n.server.Observe()
	key := synchronous.KeyOf(known)
	isNamed := key.Copies() > 0 && (key.Leader == n.memberName || key.Voters.Has(n.memberName))
	hasRead := n.agent.machine.View().Store.Known
	if n.unreplicatedRow != nil && !n.hasRunWithRow && hasRead && !isNamed && w.exempt(exemptCrashWithoutKey) {
		n.unreplicatedRow = nil
	}
	if err != nil || c.Sync == nil || known == nil || known.Version != c.Sync.Version {
		return
	}
	if c.Sync.Leader != n.memberName || synchronous.KeyOf(c.Sync).Copies() <= 0 ||
		o.Standby || o.Control.State == postgres.ControlShutDown {
		return
	}
	for _, r := range slices.Backward(n.server.Log()) {
		if r.Row > 0 {
			n.hasRunWithRow = n.hasRunWithRow && n.unreplicatedRow != nil
			n.unreplicatedRow, n.wasOpenedAlone = &r, false
			return
		}
	}
}

// checkUnreplicatedRow checks that such a server stays closed until a standby has that row, or
// synchronous mode is off (safety section 8).
func (w *World) checkUnreplicatedRow(n *node) {
	shared := slices.ContainsFunc(w.nodes, func(o *node) bool { return o != n && o.server.Has(*n.unreplicatedRow) })
	n.hasRunWithRow = n.hasRunWithRow || n.server.PID() != 0
	switch {
	case shared || !n.server.Has(*n.unreplicatedRow) || n.agent != nil && !n.agent.machine.View().Settings.Sync.On():
		n.unreplicatedRow = nil
	case !n.server.Writable() || n.server.Orphaned():
	case n.recoveredBy != nil && n.recoveredBy != n.agent && w.exempt(exemptForgottenCrash):
		n.unreplicatedRow, n.recoveredBy = nil, nil
	case n.wasOpenedAlone && w.exempt(exemptClosedAlone),
		n.sharesTimelineWithManualBranch() && w.exempt(exemptOpenedByRival):
		n.unreplicatedRow = nil
	default:
		w.violate("%s shows row %d after a crash, which no standby has", n.name, n.unreplicatedRow.Row)
	}
}

// mayBeClosedForConsumers reports whether an agent knows of no standby to wait for, and cannot tell
// why its server is closed.
func (w *World) mayBeClosedForConsumers(a *agent) bool {
	c := &a.machine.View().Store.Cluster
	isOther := func(m dcs.Member) bool { return m.Name != a.n.memberName }
	return w.servers.FailoverSlot && len(syncKeyOf(c.Sync).Voters) == 0 && !slices.ContainsFunc(c.Members, isOther)
}

// removeSyncNamesByHand simulates an operator who removes synchronous_standby_names while the
// standbys are slow and commits wait, and restores it later. Then the host fails.
func (w *World) removeSyncNamesByHand(n *node) {
	was, slow := n.server.SyncNames(), w.clock.Now.Add(w.randDuration(0, 20*time.Second))
	for _, x := range w.nodes {
		x.slowUntil = slow
	}
	w.clock.After(w.randDuration(time.Second, 20*time.Second), func() {
		if w.faultsActive {
			n.lastFaultAt = w.clock.Now
			n.killHost()
			w.restartAgent(n, w.randDuration(time.Second, 60*time.Second))
		}
	})
	w.logf("%s synchronous_standby_names removed by hand: %s", n.name, was)
	n.setSyncNamesByHand("")
	w.clock.After(w.randDuration(10*time.Millisecond, 5*time.Second), func() {
		w.logf("%s synchronous_standby_names set by hand: %s", n.name, was)
		n.setSyncNamesByHand(was) // the agent may have chosen other standbys by now
	})
}

// setSyncNamesByHand changes synchronous_standby_names behind the agent's back.
func (n *node) setSyncNamesByHand(names string) {
	n.manualSyncNames = append(n.manualSyncNames, names)
	n.server.SetSyncNames(names)
}

// usesManualSyncNames reports whether commits wait for the names that an operator has set, and not
// for the agent's.
func (n *node) usesManualSyncNames() bool {
	names := n.server.WaitsFor()
	if names == n.agentSyncNames && names == n.server.SyncNames() {
		n.manualSyncNames = nil
	}
	return slices.Contains(n.manualSyncNames, names)
}

// checkSyncKeyRestored checks that a leader that releases the key before its promotion leaves /sync
// as it found it. Otherwise the other candidates could no longer lead.
func (w *World) checkSyncKeyRestored(a *agent, e ha.Event) {
	if sql := a.machine.View().Local.Obs.SQL; sql != nil && !sql.InRecovery {
		a.clusterAtAcquire = nil // it was promoted; it may run as a standby again under the same key
	}
	l := &a.machine.View().Lease
	keyExpires := l.State == ha.LeaseHeld && !l.Auth.Holds(a.now()) && !w.reachesStore(a.n)
	if a.clusterAtAcquire != nil && keyExpires && w.exempt(exemptSyncKeyKept) {
		a.clusterAtAcquire = nil // only a release restores /sync
	}
	_, acquired := e.(ha.Acquired)
	_, released := e.(ha.Released)
	if !w.isSynchronous() || !acquired && !released {
		return
	}
	o := a.n.server.Observe()
	awaitsPromotion := !a.machine.View().Settings.StandbyCluster && o.Standby && o.SQL != nil && !o.PromotionAsked
	c, err := w.cluster()
	if err != nil {
		return
	}
	switch x := e.(type) {
	case ha.Acquired:
		a.clusterAtAcquire = nil
		if x.Fault == nil && awaitsPromotion {
			a.clusterAtAcquire = &c
		}
	case ha.Released:
		if x.Fault == nil && awaitsPromotion && a.clusterAtAcquire != nil &&
			!synchronous.KeyOf(a.clusterAtAcquire.Sync).Equal(synchronous.KeyOf(c.Sync)) {
			w.violate("%s has given the leader key up before its promotion, and /sync is %+v, which was %+v",
				a.n.name, c.Sync, a.clusterAtAcquire.Sync)
		}
	}
}

// isSynchronous reports whether commits may wait for standbys in this run.
func (w *World) isSynchronous() bool {
	return w.hasProfile(Synchronous) ||
		w.opts.Profile != scripted && strings.Contains(w.opts.Config, "synchronous_mode")
}
