package hatest

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/pgmodel"
)

// violate notes the first broken invariant; the run ends there.
func (w *World) violate(format string, args ...any) {
	if w.violation == "" {
		w.violation = fmt.Sprintf("at %.3f s: ", w.clock.Now.Sub(epoch).Seconds()) + fmt.Sprintf(format, args...)
		w.logf("VIOLATION %s", w.violation)
	}
}

// checkInvariants checks what must hold after every event.
func (w *World) checkInvariants() {
	first := (*node)(nil)
	for _, n := range w.nodes {
		if !n.server.Writable() {
			// a restart leaves it a primary
			n.hasRivalPrimary = n.hasRivalPrimary && (n.frozen || !n.server.Observe().Standby)
			continue
		}
		if first != nil && !mayBothWrite(first, n) {
			w.violate("two servers acknowledge commits: %s and %s", first.name, n.name)
		}
		first = n
	}
	for _, n := range w.nodes {
		if a := n.agent; a != nil {
			w.checkDemotion(a)
		}
		if n.unreplicatedRow != nil {
			w.checkUnreplicatedRow(n)
		}
	}
	w.checkFailsafe(first)
	w.checkWriteOutage(first)
}

// faultAftermath is how long after the last fault its effects may still show.
const faultAftermath = time.Minute

// checkDemotion checks that a demotion agrees with the store. A node may not demote for a lost key
// while its session holds the key, nor for an unreachable store while the store works.
func (w *World) checkDemotion(a *agent) {
	v := a.machine.View()
	if a.rule == "authority.ending" && !w.healedAt.IsZero() && w.clock.Now.Sub(w.healedAt) > faultAftermath {
		w.violate("%s demotes for want of the store, which has served everybody for %s: %s",
			a.n.name, w.clock.Now.Sub(w.healedAt), v.Lease.RenewProblem)
	}
	if a.rule != "authority.lost" && v.Lease.State != ha.LeaseLost {
		return
	}
	c, err := w.cluster()
	if err == nil && c.Leader != nil && v.Session.ID != "" &&
		c.Leader.Meta.Session == v.Session.ID && c.Leader.Name == a.n.memberName {
		w.violate("%s demotes as if it had lost the leader key, which is there: %s", a.n.name, v.Lease.Cause)
	}
}

// checkRelease checks the order of a handover: once the leader key is gone, /status must say how
// far the WAL reached.
func (w *World) checkRelease(a *agent, e ha.Event) {
	x, ok := e.(ha.Released)
	h := a.machine.View().Handover
	if !ok || x.Fault != nil || h == nil || h.End == 0 {
		return
	}
	if c, err := w.cluster(); err == nil && c.Status.Optime < uint64(a.n.server.Checkpoint()) {
		w.violate("%s has released the leader key, and /status ends at %s, before its shutdown checkpoint at %s",
			a.n.name, postgres.LSN(c.Status.Optime), a.n.server.Checkpoint())
	}
}

// rowSettleTime is how long before the decision to lead a row must have been acknowledged to count.
// A peer's reply may be two seconds old when it is used, and says nothing about later rows.
const rowSettleTime = 3 * time.Second

// onPromoted checks a server that has just been promoted: no reachable standby may hold an
// acknowledged row that it lacks, and none may be on a newer timeline, unless an operator named it
// in a failover.
func (w *World) onPromoted(n *node) {
	s, at := n.server, n.server.Position()
	w.logf("%s promoted: timeline %d at %s", n.name, at.Timeline, at.LSN)
	if n.agent != nil {
		n.agent.clusterAtAcquire = nil
	}
	w.freezeAtPromotion(n)
	w.checkGuaranteedRows(n)
	w.checkHasRestartedRows(n)
	w.allowLeftBehindRows(n)
	w.detectDuplicateTimeline(n)
	if n.hasRivalPrimary {
		return
	}
	if c, err := w.cluster(); err == nil && c.Failover != nil && c.Failover.Leader == "" {
		return
	}
	if w.clock.Now.Before(w.manualFailoverUntil) {
		return
	}
	a := n.agent
	// If the agent is gone, it is not known which peers it polled. In synchronous mode, a standby
	// that is ahead may have rows that were never acknowledged.
	if a == nil || w.isSynchronous() {
		return
	}
	for _, e := range a.standbysAtDecision {
		for _, r := range e.log {
			if r.Row > 0 && a.decidedToLeadAt.Sub(w.rows[r.Row-1].at) > rowSettleTime && !s.Has(r) && !s.LeftBehind(r) {
				w.violate("%s was promoted and lacks row %d, acknowledged %.1f s ago, "+
					"which %s had when it decided to lead",
					n.name, r.Row, w.clock.Now.Sub(w.rows[r.Row-1].at).Seconds(), e.name)
				return
			}
		}
	}
}

// standbySnapshot is a standby that a node must poll before it leads, with its WAL at that moment.
type standbySnapshot struct {
	name string
	log  []pgmodel.Record
}

// snapshotStandbys records which standbys a node must have polled before it requests the leader
// key. It leaves out those that were just cut off, frozen or hit by a fault, and those that may not
// lead. It also leaves out agents that share a name: the member key leads to only one (A11).
func (w *World) snapshotStandbys(a *agent) {
	a.decidedToLeadAt, a.standbysAtDecision = w.clock.Now, nil
	c, err := w.cluster()
	for _, n := range w.nodes {
		since, standby := n.server.StandbySince()
		if n.memberName == a.n.memberName || n.agent == nil || n.noFailover {
			continue
		}
		if v := n.agent.machine.View(); v.Settings.Tags.NoFailover || v.StandsAside(n.agent.now()) || !standby {
			continue
		}
		notInFailsafeKey := err == nil && len(c.Failsafe) > 0 && c.Failsafe[n.memberName] == ""
		justStarted := w.clock.Now.Sub(since) < rowSettleTime
		if w.hasRunningNamesake(n) {
			continue
		}
		if w.areDisconnected(n, a.n) || !w.hadNoRecentFault(n, a.n) || justStarted || notInFailsafeKey {
			continue
		}
		a.standbysAtDecision = append(a.standbysAtDecision, standbySnapshot{n.name, n.server.Log()})
	}
}

// areDisconnected reports whether two nodes cannot talk, or could not a moment ago.
func (w *World) areDisconnected(a, b *node) bool {
	return a.cut[b.name] || b.cut[a.name] || a.storeCut || b.storeCut ||
		w.clock.Now.Before(a.deposedReplyUntil) || // it loses its session as if it were cut off
		w.clock.Now.Before(a.pausedUntil) || w.clock.Now.Before(b.pausedUntil)
}

// hadNoRecentFault reports whether nothing has happened to either node for a while, so that they
// must have known of each other.
func (w *World) hadNoRecentFault(a, b *node) bool {
	recent := func(t time.Time) bool { return w.clock.Now.Sub(t) <= 10*time.Second }
	faults := []time.Time{a.lastFaultAt, b.lastFaultAt, a.reconnectedAt, b.reconnectedAt}
	return !w.isLossy && !slices.ContainsFunc(faults, recent)
}

// needsReinit reports whether a standby waits to be reinitialized (A10) because up lacks WAL that
// it needs, and its agent reports that.
func (n *node) needsReinit(up *pgmodel.Server) bool {
	if n.agent == nil || !strings.Contains(n.agent.machine.Brief().Reason.Text, "tanistctl reinit") {
		return false
	}
	rewindLacksWAL := strings.Contains(n.agent.machine.View().Rejoin.Problem, "is not there any more")
	return n.server.Unserved(up) || rewindLacksWAL
}

// checkEnd checks what must hold after three minutes without faults.
func (w *World) checkEnd() {
	if w.followsSource() {
		w.checkStandbyEnd()
	} else {
		w.checkPrimaryEnd()
	}
	if w.needsOperator == "" {
		w.checkCommandsAnswered()
		w.checkNoCommitWaits()
		w.checkAllIdle()
	}
}

// checkPrimaryEnd checks that there is one writable leader, from which all others stream.
func (w *World) checkPrimaryEnd() {
	var leader *node
	for _, n := range w.nodes {
		if n.server.Writable() {
			leader = n
		}
	}
	if leader == nil && w.hasConflictingBranches() {
		w.needsOperator = "two branches have acknowledged rows, one of them made by hand"
		return
	}
	if leader == nil && w.lostNewestCopyAtPromotion() {
		w.needsOperator = "the cluster was promoted while its leader was copied, and all others lag too far"
		return
	}
	if leader == nil {
		w.violate("nobody is writable three minutes after the last fault: %s", w.describeNodes())
		return
	}
	if c, err := w.cluster(); err == nil && (c.Leader == nil || c.Leader.Name != leader.memberName) {
		w.violate("%s is writable, and does not hold the leader key", leader.name)
	}
	if a := leader.agent; a == nil || !a.machine.View().Lease.Auth.Holds(w.clock.Now) {
		w.violate("%s is writable without authority", leader.name)
	}
	for _, n := range w.nodes {
		if n != leader && !n.isRemoved && n.server.ReplayPaused() {
			w.violate("the replay of %s is paused three minutes after the last fault: %s", n.name, w.describeNodes())
		}
		asksForReinit := n.needsReinit(leader.server) || w.source != nil && n.copiedLostBranch(leader)
		if n != leader && !n.isRemoved && !n.server.StreamsFrom(leader.server) && !asksForReinit {
			w.violate("%s does not stream from %s three minutes after the last fault: %s",
				n.name, leader.name, w.describeNodes())
		}
	}
	if w.opts.Profile == Planned || w.opts.Profile == Backends {
		for _, r := range w.rows {
			if w.clock.Now.Sub(r.at) > rowSettleTime && !r.leftBehind && !leader.server.HasRow(r.row) {
				w.violate("row %d, acknowledged by %s, is lost although only planned acts happened", r.row, r.node.name)
				return
			}
		}
	}
}

// describeNodes describes the state of every node, for the text of a violation.
func (w *World) describeNodes() string {
	var b []byte
	for _, n := range w.nodes {
		b = fmt.Appendf(b, "[%s %s", n.name, n.server)
		if n.agent != nil {
			d := n.agent.machine.Brief().Reason
			b = fmt.Appendf(b, " %s: %s", d.Rule, d.Text)
		}
		b = append(b, "] "...)
	}
	return string(b)
}
