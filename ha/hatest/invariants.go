package hatest

import (
	"fmt"
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/postgres"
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
	if w.opts.Profile == embedded {
		w.followQuorum()
	}
	w.followRestore()
	w.followUpgrade()
	first := (*node)(nil)
	for _, n := range w.nodes {
		if !n.server.Writable() {
			// a restart leaves it a primary
			n.hasRivalPrimary = n.hasRivalPrimary && (n.frozen || !n.server.Observe().Standby)
			continue
		}
		w.noteWritable(n)
		w.checkDiscardedRows(n)
		switch {
		case first == nil:
		case w.mayBothWrite(first, n): // either branch may have had a failover since the manual promotion
			first.hasRivalPrimary, n.hasRivalPrimary = true, true
		case !w.endsByLostKeys(first, n):
			w.violate("two servers acknowledge commits: %s and %s", first.name, n.name)
		}
		first = n
	}
	for _, n := range w.nodes {
		if a := n.agent; a != nil {
			w.checkDemotion(a)
		}
		w.checkConsumer(n)
		if n.unreplicatedRow != nil {
			w.checkUnreplicatedRow(n)
		}
	}
	w.checkFailsafe(first)
	w.checkWriteOutage(first)
}

// noteWritable follows the WAL of a primary, and checks the rows of one that has just been started.
func (w *World) noteWritable(n *node) {
	s := n.server
	if s.PID() != n.checkedPID && s.PID() != 0 {
		n.checkedPID = s.PID()
		w.checkLostRows(n)
		w.checkVersion(n)
	}
	if n.hasRivalPrimary && n.hasOutlivedRivals() {
		n.hasRivalPrimary = false
	}
	if n.hasRivalPrimary && (w.settings().Paused || !w.reachesStore(n)) {
		w.rivalsUnmanagedAt = w.clock.Now
	}
	w.leaderEnd, w.leaderLog = s.Position(), s.Log()
	w.noteActivePrimary(n)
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

// areDisconnected reports whether two nodes cannot talk, or could not a moment ago.
func (w *World) areDisconnected(a, b *node) bool {
	return a.cut[b.name] || b.cut[a.name] || a.storeCut || b.storeCut ||
		w.clock.Now.Before(a.deposedReplyUntil) || // it loses its session as if it were cut off
		w.clock.Now.Before(a.pausedUntil) || w.clock.Now.Before(b.pausedUntil)
}

// checkEnd checks what must hold after three minutes without faults.
func (w *World) checkEnd() {
	switch {
	case w.hasNoCompleteCopy():
		w.leaveToOperator(exemptNewestCopyLost, "no member of the standby cluster has a complete copy")
	case w.followsSource() && w.hasLostDataAndStore():
		w.leaveToOperator(exemptNothingLeft, "the standby cluster has lost its keys and all its data")
	case w.followsSource():
		w.checkStandbyEnd()
	default:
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
		if n != leader && !n.isRemoved && !n.server.StreamsFrom(leader.server) {
			w.violate("%s does not stream from %s three minutes after the last fault: %s",
				n.name, leader.name, w.describeNodes())
		}
	}
	if w.opts.Profile == Planned || w.opts.Profile == Backends {
		for _, r := range w.rows {
			if w.clock.Now.Sub(r.at) > rowSettleTime && !r.leftBehind && !leader.server.Has(r.record) {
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
		if names := n.server.WaitsFor(); names != "" && n.server.Writable() {
			b = fmt.Appendf(b, "; commits wait for %s", names)
		}
		b = append(b, "] "...)
	}
	return string(b)
}
