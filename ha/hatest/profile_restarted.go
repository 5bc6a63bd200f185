package hatest

import "time"

// restarted is the profile in which one standby alone has the last rows of a lost leader, and is
// restarted just before the election. It starts slowly, or reports a lower bound for a while.
// Replication is asynchronous for even seeds, and by quorum for odd ones (safety 3.2). In one seed
// of eight that standby is not restarted, but has replayed less than the others.
const restarted Profile = "restarted"

func restartedConfig(seed uint64) string {
	if seed%2 == 0 {
		return `{"ttl":20,"loop_wait":3,"retry_timeout":5}`
	}
	return `{"ttl":20,"loop_wait":3,"retry_timeout":5,"synchronous_mode":"quorum","synchronous_mode_strict":true}`
}

// restartedFault plays one such sequence. It returns the time until the next.
func (w *World) restartedFault(ahead *node) time.Duration {
	leader := w.writableNode()
	for _, n := range w.nodes {
		if leader == nil || leader == ahead || n != leader && !n.server.StreamsFrom(leader.server) {
			return 5 * time.Second
		}
	}
	behind := w.randDuration(4*time.Second, 10*time.Second)
	for _, n := range w.nodes {
		if n != leader && n != ahead {
			n.slowUntil = w.clock.Now.Add(behind + time.Second)
		}
	}
	lagsInReplay := w.opts.Seed%8 == 4
	if lagsInReplay {
		ahead.server.Faults.Unapplied = 100
	}
	w.clock.After(behind, func() {
		if !w.faultsActive {
			return
		}
		leader.killHost()
		w.restartAgent(leader, 90*time.Second)
		w.restartedStandby = &standbySnapshot{name: ahead.name, log: ahead.server.Log()}
		if lagsInReplay {
			w.clock.After(time.Minute, func() { w.checkElectedDespiteReplayLag(ahead) })
			return
		}
		w.clock.After(w.randDuration(10*time.Second, 19*time.Second), func() { w.restartSlowly(ahead) })
	})
	return behind + 150*time.Second
}

// restartSlowly crashes a standby that then takes less than W to report its exact position. A voter
// may take longer.
func (w *World) restartSlowly(n *node) {
	if _, standby := n.server.StandbySince(); !standby || !w.faultsActive {
		return
	}
	f := &n.server.Faults
	f.Slow, f.Reread = w.randDuration(0, 5*time.Second), w.randDuration(0, 12*time.Second)
	if w.syncKey() != nil {
		f.Reread *= 3
	}
	w.logf("%s postmaster killed: it starts in %s, and replays for %s", n.name, f.Slow, f.Reread)
	n.crash()
	w.clock.After(15*time.Second, func() { f.Slow, f.Reread = 0, 0 })
}

// checkElectedDespiteReplayLag checks that the election did not wait for the lost leader's return.
func (w *World) checkElectedDespiteReplayLag(ahead *node) {
	ahead.server.Faults.Unapplied = 0
	if w.faultsActive && w.writableNode() == nil && !w.isIneligible(ahead.name) {
		w.violate("nobody was elected, although %s has flushed the most WAL: %s", ahead.name, w.describeNodes())
	}
}

// checkHasRestartedRows checks that the winner of such an election has all rows of the restarted
// standby.
func (w *World) checkHasRestartedRows(n *node) {
	e := w.restartedStandby
	if w.restartedStandby = nil; e == nil {
		return
	}
	for _, r := range e.log {
		if r.Row > 0 && !n.server.Has(r) && !w.isIneligible(e.name) && !w.exempt(w.whyForced(n)) {
			w.violate("%s was promoted and lacks row %d, which %s has had since before its restart",
				n.name, r.Row, e.name)
			return
		}
	}
}

// isIneligible reports whether an asynchronous standby may not lead, as for lack of a required
// watchdog. Nobody waits for its WAL then (C7).
func (w *World) isIneligible(name string) bool {
	a := w.node(name).agent
	return w.syncKey() == nil && a != nil && a.machine.View().StandsAside(a.now()) && w.exempt(exemptMayNotLead)
}
