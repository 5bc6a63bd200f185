package hatest

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/memory"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/synchronous"
)

// Wiped is the profile in which the store loses everything, or is restored from a backup, while
// links, agents and hosts fail: an empty store looks vacant to everybody at once, and the leader
// may be the last to notice (safety 2.7).
const Wiped Profile = "wiped"

// wipedFault wipes or restores the store, sometimes while a node is cut off, or injects another
// fault.
func (w *World) wipedFault(n *node) {
	if n = w.leaderOr(n); n.isUnguarded && n.isExemptFromFaults() {
		return
	}
	n.lastFaultAt = w.clock.Now
	long := w.randDuration(2*time.Second, 50*time.Second)
	switch w.rng.IntN(12) {
	case 0, 1:
		w.wipeStore()
	case 2:
		w.backupOrRestore()
	case 3:
		w.cutStore(n, long)
		w.clock.After(w.randDuration(0, 5*time.Second), w.wipeStore)
	case 4:
		w.isolate(n, long)
		w.clock.After(w.randDuration(0, 5*time.Second), w.wipeStore)
	case 5:
		w.pauseAgent(n, long)
		w.clock.After(w.randDuration(0, 5*time.Second), w.wipeStore)
	case 6:
		n.killAgent()
		w.restartAgent(n, w.randDuration(100*time.Millisecond, 50*time.Second))
	case 7:
		n.killHost()
		w.restartAgent(n, w.randDuration(time.Second, 60*time.Second))
	case 8:
		w.storeOutage(w.randDuration(time.Second, 20*time.Second))
		w.clock.After(w.randDuration(0, 5*time.Second), w.wipeStore)
	case 9:
		w.cutPeers(n, long)
	case 10:
		w.requestHandover(n)
	case 11:
		w.restoreLeaderlessBackup()
	}
}

// restoreLeaderlessBackup takes a backup when the leader key has expired in an outage, and restores
// it while the next leader is isolated. No key in it then keeps the others from an election.
func (w *World) restoreLeaderlessBackup() {
	ttl := w.settings().TTL
	w.storeOutage(ttl + 2*time.Second)
	w.clock.After(ttl+time.Second, func() {
		w.backedUp = false
		w.backupOrRestore()
	})
	w.clock.After(ttl+w.randDuration(5*time.Second, 20*time.Second), func() {
		if l := w.writableNode(); l != nil && w.backedUp && w.faultsActive && !l.isExemptFromFaults() {
			l.lastFaultAt = w.clock.Now
			w.isolate(l, 2*ttl)
			w.backupOrRestore()
		}
	})
}

// wipeStore empties the store, while things go wrong.
func (w *World) wipeStore() {
	if !w.faultsActive || !w.isEstablished {
		return
	}
	if w.clock.Now.Before(w.wipedAt.Add(w.randDuration(30*time.Second, 3*time.Minute))) {
		return
	}
	w.wipedAt, w.storeLostAt = w.clock.Now, w.clock.Now
	w.logf("the store is wiped")
	w.markAllFaulted()
	w.notePauseLost()
	w.store.Wipe()
}

// backupOrRestore alternately takes a backup of the store and restores it. It does nothing unless
// every agent has read the store: a newly started agent cannot detect a restore (a numbered
// assumption of the guarantees).
func (w *World) backupOrRestore() {
	for _, n := range w.nodes {
		if !w.isEstablished || n.agent == nil || !n.agent.machine.View().Store.Known ||
			w.clock.Now.Before(n.pausedUntil) {
			w.exempt(exemptNewAgents)
			return
		}
	}
	if !w.backedUp {
		w.backup, w.backedUp = w.store.Backup(), true
		return
	}
	w.logf("the store is restored from a backup")
	w.markAllFaulted()
	before := synchronous.KeyOf(w.syncKey())
	w.notePauseLost()
	w.store.Restore(w.backup)
	w.storeRestoredAt = w.clock.Now
	w.backedUp, w.syncCached, w.settingsCache, w.storeLostAt = false, false, nil, w.clock.Now
	if key := w.syncKey(); !before.Equal(synchronous.KeyOf(key)) {
		w.outdatedSync = key
	}
}

// isOutdated reports whether /sync is still an earlier one that a backup has brought back. It may
// name a member that lacks commits, so C17 promises nothing until a leader writes it again.
func (w *World) isOutdated(key *dcs.Sync) bool {
	return key != nil && w.outdatedSync != nil && *key == *w.outdatedSync
}

// endsByLostKeys ends the history if x and y both write after a loss of keys that is exempt.
func (w *World) endsByLostKeys(x, y *node) bool {
	return w.endsByUnknownTTL(x, y) || w.endsByLostPause(x, y) || w.endsByRestoredStore(x, y) ||
		w.endsByWipeInFailsafe(x, y) || w.endsByMissedRemoval(x, y)
}

// endsByUnknownTTL ends the history if x and y both write because the store has lost the key of the
// one, and the other did not know how long that key was good for (A9). A story shows it.
func (w *World) endsByUnknownTTL(x, y *node) bool {
	if w.opts.Profile == scripted {
		return false
	}
	if x.election.at.After(y.election.at) {
		x, y = y, x
	}
	hasWaited := y.election.at.Sub(w.storeLostAt) >= y.election.longestTTL
	// A new agent takes the key again, but the guard keeps the deadline of the key that was lost.
	hasOldLease := !x.election.at.After(w.storeLostAt) || x.hasGuardFromBefore(w.storeLostAt)
	if !hasWaited || !hasOldLease || w.clock.Now.Sub(w.storeLostAt) >= w.longestTTL {
		return false
	}
	w.leaveToOperator(exemptUnknownTTL, y.name+" has missed a change of ttl, and the store has lost the key of "+x.name)
	return true
}

// hasGuardFromBefore reports whether the guard of n has a deadline that no lease since the loss of
// the store can have given it.
func (n *node) hasGuardFromBefore(lost time.Time) bool {
	return slices.ContainsFunc(n.guards, func(g *guard) bool {
		isLonger := g.order.Kill.Sub(g.order.At) > n.election.longestTTL
		return !g.dead && g.armed && g.isTargetAlive() && isLonger && g.order.Kill.Before(lost.Add(n.w.longestTTL))
	})
}

// endsByMissedRemoval ends the history if x and y both write because the one leads in failsafe mode
// without the other, which could not read that in /failsafe before the store lost its keys (A8).
func (w *World) endsByMissedRemoval(x, y *node) bool {
	if x.election.at.After(y.election.at) {
		x, y = y, x
	}
	if w.opts.Profile == scripted || x.agent == nil || w.reachesStore(x) || !y.election.mayHaveMissedRemoval {
		return false
	}
	if !x.leadsByFailsafe() || x.agent.machine.View().Failsafe.Members[y.memberName] != "" {
		return false
	}
	w.leaveToOperator(exemptMissedRemoval, y.name+" had not read that "+x.name+" had removed it from /failsafe")
	return true
}

// endsByRestoredStore ends the history if x and y both write because the store was restored without
// the key of the one, and the agent of the other was started after that (A8).
func (w *World) endsByRestoredStore(x, y *node) bool {
	if x.election.at.After(y.election.at) {
		x, y = y, x
	}
	isLastLeader := x.election.at.Before(w.storeRestoredAt) && w.clock.Now.Sub(w.storeRestoredAt) < w.longestTTL
	if w.opts.Profile == scripted || !isLastLeader || !w.missedRestore(y) {
		return false
	}
	w.leaveToOperator(exemptStartAfterRestore, y.name+" was started after the store had lost the key of "+x.name)
	return true
}

// endsByWipeInFailsafe ends the history if x and y both write because the store was wiped while the
// one led without it, and all other agents were started after that (A8).
func (w *World) endsByWipeInFailsafe(x, y *node) bool {
	if x.election.at.After(y.election.at) {
		x, y = y, x
	}
	knewStore := func(n *node) bool {
		return n != x && n.agent != nil && !n.agent.firstReadAt.IsZero() && n.agent.firstReadAt.Before(w.wipedAt)
	}
	ledInFailsafe := x.election.at.Before(w.wipedAt) && !w.reachesStore(x) && x.leadsByFailsafe()
	if w.opts.Profile == scripted || !ledInFailsafe || slices.ContainsFunc(w.nodes, knewStore) {
		return false
	}
	w.leaveToOperator(exemptStartAfterWipe, y.name+" was started after the store had lost /failsafe of "+x.name)
	return true
}

// leadsByFailsafe reports whether n has a valid leader lease from failsafe mode.
func (n *node) leadsByFailsafe() bool {
	if n.agent == nil {
		return false
	}
	auth := n.agent.machine.View().Lease.Auth
	return auth.ByFailsafe && n.agent.now().Before(auth.End())
}

// missedRestore reports whether the agent of n first read the store after it was restored.
func (w *World) missedRestore(n *node) bool {
	return n.agent != nil && n.agent.firstReadAt.After(w.storeRestoredAt) && !n.election.sawStoreChange
}

// notePauseLost runs before the store loses its keys, which may end maintenance mode unchecked.
func (w *World) notePauseLost() {
	if !w.settings().Paused {
		return
	}
	w.pauseLostAt, w.knownInPause = w.clock.Now, map[*agent][]string{}
	for _, n := range w.nodes {
		if n.agent == nil || n.isPatroni {
			continue
		}
		if v := n.agent.machine.View(); !v.Pause.Read.IsZero() {
			known := []string{v.Vacancy.LastName}
			for _, m := range v.Store.Cluster.AllMembers() {
				known = append(known, m.Name)
			}
			w.knownInPause[n.agent] = known
		}
	}
}

// endsByLostPause ends the history if x and y both write because the store has lost maintenance
// mode, and the primary of that time has not read it since, or not written /config back. That takes
// an agent that did not know of it, or an operator (C18).
func (w *World) endsByLostPause(x, y *node) bool {
	if x.election.at.After(y.election.at) {
		x, y = y, x
	}
	isGuarded := slices.ContainsFunc(x.guards, func(g *guard) bool { return !g.dead && g.armed && g.isTargetAlive() })
	hasRead := x.agent != nil && x.agent.machine.View().Store.Sent.After(w.pauseLostAt)
	missedLoss := !hasRead && x.election.at.Before(w.pauseLostAt)
	leftConfigOut := x.election.wasPaused && x.election.lacksConfig && y.election.lacksConfig
	if isGuarded || !missedLoss && !leftConfigOut || y.election.at.Before(w.pauseLostAt) {
		return false
	}
	isUnaware := func(n *node) bool { return n != x && !slices.Contains(w.knownInPause[n.agent], x.memberName) }
	if !y.election.wasNamed && !slices.ContainsFunc(w.nodes, isUnaware) {
		return false
	}
	w.leaveToOperator(exemptLostPause, "the store has lost maintenance mode while "+x.name+" was cut off")
	return true
}

// mayBootstrap reports whether a node may bootstrap a cluster. A node with an empty data directory
// trusts an empty store, so operators remove the bootstrap section once the cluster exists (a
// numbered assumption of the guarantees).
func (w *World) mayBootstrap(*node) bool {
	mayBeWiped := w.hasProfile(Wiped) || w.opts.Profile == Cached
	return !mayBeWiped || !w.isEstablished || w.clock.Now.Before(epoch.Add(5*time.Second))
}

// Terms is the profile in which a leader of the store that was deposed continues answering one
// node's keepalives, and that node is cut off afterwards (safety 2.1).
const Terms Profile = "terms"

// termsFault lets a deposed leader of the store answer a node's keepalives, and isolates the node
// then.
func (w *World) termsFault(n *node) time.Duration {
	n = w.leaderOr(n)
	n.lastFaultAt = w.clock.Now
	long := w.randDuration(2*time.Second, 25*time.Second)
	w.logf("a deposed leader of the store answers %s for %s", n.name, long)
	n.deposedReplyUntil = w.clock.Now.Add(long)
	alone := w.randDuration(10*time.Second, 40*time.Second)
	w.clock.After(long-w.randDuration(time.Millisecond, time.Second), func() {
		if w.faultsActive && w.rng.IntN(3) != 0 {
			w.isolate(n, alone)
		}
	})
	return long + w.randDuration(time.Second, 60*time.Second)
}

// Touches is the profile of a store that keeps sessions as ZooKeeper does. An answered keepalive
// counts only once the follower that answered it has forwarded it to its leader. Followers freeze
// in between, and the node is cut off (safety 2.4). A renewal is two requests, a tick apart: the
// second reply proves that the first was forwarded. A keepalive is one request, and reports the age
// of the last proof. So is an acquire, while that proof is recent.
const Touches Profile = "touches"

// setZooKeeperTimes gives a session ten ticks or more, or five long ones, which is the minimum.
func (o *Options) setZooKeeperTimes() {
	o.Tick = time.Second
	switch o.Seed % 3 {
	case 0:
		o.Config = `{"ttl":10,"loop_wait":3,"retry_timeout":6}`
	case 1:
		o.Config = `{"ttl":20,"loop_wait":5,"retry_timeout":8}`
	case 2:
		o.Config, o.Tick = `{"ttl":10,"loop_wait":3,"retry_timeout":3}`, 2*time.Second
	}
}

// storeOptions are those of a run's store.
func (w *World) storeOptions() memory.Options {
	return memory.Options{
		Now:      func() time.Time { return w.clock.Now },
		OnChange: w.onStoreChange,
		AnyTerm:  w.opts.Mutant.Store.AnyTerm,
		Tick:     w.opts.Tick,

		RecordRenewals: w.recordsRenewals(),
		HalfTTL:        w.recordsRenewals(),
	}
}

// extendSession sends a request that extends the session. If its success is to be dated from the
// call, it is sent again a tick later. A request without time for that fails at once.
func (w *World) extendSession(a *agent, r ha.Request, once func(ha.Request) ha.Event, answer func(ha.Event)) {
	first, pair := r, false
	session := a.machine.View().Session
	switch r.Action.(type) {
	case ha.RenewKey:
		pair = true
	case ha.AcquireKey:
		if pair = w.clock.Now.Sub(w.store.Proven(session.ID)) >= session.TTL/2; pair {
			v := a.machine.View()
			first.Action = ha.KeepSession{Request: dcs.KeepAlive{TTL: v.Settings.TTL, Member: v.Store.Member}}
		}
	}
	e := once(first)
	if w.faultsActive && w.rng.IntN(25) == 0 {
		w.logf("the store's follower that has answered %s freezes", a.n.name)
		w.store.LoseTouches(session.ID)
		a.n.lastFaultAt = w.clock.Now
		w.clock.After(8*time.Millisecond, func() { w.isolate(a.n, w.randDuration(5*time.Second, 50*time.Second)) })
	}
	if _, ok := r.Action.(ha.RenewKey); !pair || ok && w.opts.Mutant.Store.OneWrite {
		answer(w.ignoreProofAge(e))
		return
	}
	if r.Deadline.Before(w.clock.Now.Add(w.opts.Tick)) {
		answer(noProofReply(r))
		return
	}
	answered := false
	a.hungRequest.id, a.hungRequest.end = r.ID, func() { // the agent gives it up between its two writes
		answered = true
		w.clock.After(0, func() { a.deliver(noProofReply(r)) })
	}
	w.clock.After(w.opts.Tick, func() {
		if !answered {
			answer(once(r))
		}
	})
}

// noProofReply is the answer to a request that had less time than a tick.
func noProofReply(r ha.Request) ha.Event {
	f := &ha.Fault{Kind: ha.FaultUnknown, Text: "there is not enough time for a proof"}
	if _, ok := r.Action.(ha.AcquireKey); ok {
		return ha.Acquired{ID: r.ID, Sent: r.Sent, Fault: f}
	}
	return ha.Renewed{ID: r.ID, Sent: r.Sent, Fault: f}
}

// ignoreProofAge implements the mutant Ageless, which treats every reply as a proof.
func (w *World) ignoreProofAge(e ha.Event) ha.Event {
	if !w.opts.Mutant.Store.Ageless {
		return e
	}
	switch e := e.(type) {
	case ha.SessionKept:
		e.Alive.Age = 0
		return e
	case ha.Acquired:
		e.Held.Age = 0
		return e
	}
	return e
}

// needsSessionProof reports whether a request counts only once it has reached the store's leader.
func (w *World) needsSessionProof(r ha.Request) bool {
	switch r.Action.(type) {
	case ha.RenewKey, ha.KeepSession, ha.AcquireKey:
		return w.opts.Tick > 0
	}
	return false
}

// StoreMutant is a defect of the layer between a node and its store.
type StoreMutant struct {
	// AnyTerm accepts a keepalive and the comparison after it from different leaders of the store.
	AnyTerm bool
	// AnyGrounds lets an acquire compare with what the store holds when it arrives, instead of the
	// state that its decision was based on.
	AnyGrounds bool
	// Cache lets an agent believe what it read before it was cut off from the store, for a while
	// after it has come back.
	Cache bool
	// OneWrite takes one answered write as proof that the session was extended, in a store that
	// keeps sessions as ZooKeeper does.
	OneWrite bool
	Ageless  bool // an answered keepalive is its own proof, in such a store
}

// cacheLag is how long a cache that has lost its watch keeps answering, in the mutant Cache.
const cacheLag = 10 * time.Second

// serveFromCache implements the mutant Cache: after an agent was cut off, a load returns what it
// had read before (safety 2.2).
func (w *World) serveFromCache(a *agent, e ha.Event) ha.Event {
	x, ok := e.(ha.Loaded)
	if !w.opts.Mutant.Store.Cache || !ok || x.Fault != nil {
		return e
	}
	isLagging := w.clock.Now.Before(a.n.storeCutEndedAt.Add(cacheLag))
	if a.cache != nil && a.machine.View().Lease.State != ha.LeaseHeld && isLagging {
		x.Cluster = *a.cache
		return x
	}
	a.cache = &x.Cluster
	return e
}

// storeFaultState is the state of the faults that concern the store.
type storeFaultState struct {
	delayNextAcquire bool // delay the next request for the leader key
	backup           memory.Copy
	backedUp         bool

	outdatedSync *dcs.Sync // see isOutdated
	wipedAt      time.Time // last time
	storeLostAt  time.Time // when the store last lost keys, or went back to earlier ones

	storeRestoredAt time.Time // when it last went back to earlier ones

	pauseLostAt time.Time // when that last happened in maintenance mode

	knownInPause map[*agent][]string // the members that each agent knew then, if it knew of the mode
}

// detectLostReservation ends the history if n was promoted to the same timeline and position as
// another server, and its agent first read the store after that had lost the reservation.
func (w *World) detectLostReservation(n *node) {
	at := n.server.Position()
	earlier, isUsed := w.promotedAt[at]
	if isUsed && earlier.Before(w.storeRestoredAt) && w.missedRestore(n) {
		w.leaveToOperator(exemptReservationLost, n.name+" was promoted at the same position as an earlier leader")
	}
	w.promotedAt[at] = w.clock.Now
}
