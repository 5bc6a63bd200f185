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
		w.violation = fmt.Sprintf("at %.3f s: ", w.eng.Now.Sub(epoch).Seconds()) + fmt.Sprintf(format, args...)
		w.logf("VIOLATION %s", w.violation)
	}
}

// check looks at what must hold after every event.
func (w *World) check() {
	first := (*node)(nil)
	for _, n := range w.nodes {
		if !n.server.Writable() {
			n.beside = n.beside && (n.frozen || !n.server.Observe().Standby) // a restart leaves it a primary
			continue
		}
		if first != nil && !mayBoth(first, n) {
			w.violate("two servers acknowledge commits: %s and %s", first.name, n.name)
		}
		first = n
	}
	for _, n := range w.nodes {
		if a := n.agent; a != nil {
			w.checkDemotion(a)
		}
		if n.unshared != nil {
			w.checkUnshared(n)
		}
	}
	w.checkFailsafe(first)
	w.checkPause(first)
}

// calmDown is how long after the last fault what it led to may show.
const calmDown = time.Minute

// checkDemotion holds a node to the store's word: it may not demote because the key is lost while
// the key is there under its session, nor for want of a store that serves.
func (w *World) checkDemotion(a *agent) {
	v := a.machine.View()
	if a.rule == "authority.ending" && !w.healed.IsZero() && w.eng.Now.Sub(w.healed) > calmDown {
		w.violate("%s demotes for want of the store, which has served everybody for %s: %s", a.n.name, w.eng.Now.Sub(w.healed), v.Lease.RenewProblem)
	}
	if a.rule != "authority.lost" && v.Lease.State != ha.LeaseLost {
		return
	}
	c, err := w.cluster()
	if err == nil && c.Leader != nil && v.Session.ID != "" && c.Leader.Meta.Session == v.Session.ID && c.Leader.Name == a.n.called {
		w.violate("%s demotes as if it had lost the leader key, which is there: %s", a.n.name, v.Lease.Cause)
	}
}

// checkRelease holds a hand-over to its order: with the leader key gone, /status says how far the
// log reached.
func (w *World) checkRelease(a *agent, e ha.Event) {
	x, ok := e.(ha.Released)
	h := a.machine.View().Handover
	if !ok || x.Fault != nil || h == nil || h.End == 0 {
		return
	}
	if c, err := w.cluster(); err == nil && c.Status.Optime < uint64(a.n.server.Checkpoint()) {
		w.violate("%s has released the leader key, and /status ends at %s, before its shutdown checkpoint at %s", a.n.name, postgres.LSN(c.Status.Optime), a.n.server.Checkpoint())
	}
}

// settled is how long before the decision to lead a row must have been acknowledged to count: an
// answer may be two seconds old when it is weighed, and what was acknowledged after it was given
// nobody has heard of.
const settled = 3 * time.Second

// promoted looks at a server that has just been promoted: no standby in its reach may hold an
// acknowledged row that it lacks, and none may be on a newer timeline, unless an operator named it
// in a failover.
func (w *World) promoted(n *node) {
	s, at := n.server, n.server.Position()
	w.logf("%s promoted: timeline %d at %s", n.name, at.Timeline, at.LSN)
	if n.agent != nil {
		n.agent.found = nil
	}
	w.watchPromotion(n)
	w.checkKept(n)
	w.checkComplete(n)
	w.excuseLeftBehind(n)
	w.noteTwin(n)
	if n.beside {
		return
	}
	if c, err := w.cluster(); err == nil && c.Failover != nil && c.Failover.Leader == "" {
		return
	}
	if w.eng.Now.Before(w.operatorUntil) {
		return
	}
	a := n.agent
	if a == nil || w.plays(Synchronous) { // there, who is ahead may have what was never acknowledged
		return // it obeys a request of an agent that is gone: who was asked then is not known
	}
	for _, e := range a.electors {
		for _, r := range e.log {
			if r.Row > 0 && a.decided.Sub(w.rows[r.Row-1].at) > settled && !s.Has(r) && !s.LeftBehind(r) {
				w.violate("%s was promoted and lacks row %d, acknowledged %.1f s ago, which %s had when it decided to lead", n.name, r.Row,
					w.eng.Now.Sub(w.rows[r.Row-1].at).Seconds(), e.name)
				return
			}
		}
	}
}

// elector is a standby that a node has to ask before it leads, and what that holds in that moment.
type elector struct {
	name string
	log  []pgmodel.Record
}

// decides notes whom a node that is about to ask for the leader key must have heard. Who was cut
// off, frozen or touched by a fault a moment ago need not have been heard, nor who may not lead,
// nor a second agent of its own name, which has no member key to be found by.
func (w *World) decides(a *agent) {
	a.decided, a.electors = w.eng.Now, nil
	c, err := w.cluster()
	for _, n := range w.nodes {
		since, standby := n.server.StandbySince()
		if n.called == a.n.called || n.agent == nil || n.noFailover || n.agent.machine.View().Settings.Tags.NoFailover || n.agent.machine.View().StandsAside(n.agent.now()) || !standby {
			continue
		}
		if w.apart(n, a.n) || !w.stable(n, a.n) || w.eng.Now.Sub(since) < settled || err == nil && len(c.Failsafe) > 0 && c.Failsafe[n.called] == "" {
			continue
		}
		a.electors = append(a.electors, elector{n.name, n.server.Log()})
	}
}

// apart reports whether two nodes cannot talk, or could not a moment ago.
func (w *World) apart(a, b *node) bool {
	return a.cut[b.name] || b.cut[a.name] || a.storeCut || b.storeCut || w.eng.Now.Before(a.pausedUntil) || w.eng.Now.Before(b.pausedUntil)
}

// stable reports whether nothing has happened to either node for a while, so that they must have
// known of each other.
func (w *World) stable(a, b *node) bool {
	recent := func(t time.Time) bool { return w.eng.Now.Sub(t) <= 10*time.Second }
	return !w.lossy && !slices.ContainsFunc([]time.Time{a.touched, b.touched, a.reconnected, b.reconnected}, recent)
}

// unserved reports whether a standby waits to be reinitialized (A10), as up lacks a part of the log
// that it needs, and its agent says so.
func (n *node) unserved(up *pgmodel.Server) bool {
	if n.agent == nil || !strings.Contains(n.agent.machine.Brief().Reason.Text, "tanistctl reinit") {
		return false
	}
	rewindLacksWAL := strings.Contains(n.agent.machine.View().Rejoin.Problem, "is not there any more")
	return n.server.Unserved(up) || rewindLacksWAL
}

// checkEnd looks at what must hold after three minutes without faults.
func (w *World) checkEnd() {
	if w.followsSource() {
		w.checkStandbyEnd()
	} else {
		w.checkPrimaryEnd()
	}
	if w.needsPerson == "" {
		w.checkAnswered()
		w.checkWaiting()
		w.checkAtRest()
	}
}

// checkPrimaryEnd looks for one writable leader, from which everybody streams.
func (w *World) checkPrimaryEnd() {
	var leader *node
	for _, n := range w.nodes {
		if n.server.Writable() {
			leader = n
		}
	}
	if leader == nil && w.twoBranches() {
		w.needsPerson = "two branches have acknowledged rows, one of them made by hand"
		return
	}
	if leader == nil {
		w.violate("nobody is writable three minutes after the last fault: %s", w.situation())
		return
	}
	if c, err := w.cluster(); err == nil && (c.Leader == nil || c.Leader.Name != leader.called) {
		w.violate("%s is writable, and does not hold the leader key", leader.name)
	}
	if a := leader.agent; a == nil || !a.machine.View().Lease.Auth.Holds(w.eng.Now) {
		w.violate("%s is writable without authority", leader.name)
	}
	for _, n := range w.nodes {
		if n != leader && !n.gone && n.server.ReplayPaused() {
			w.violate("the replay of %s is paused three minutes after the last fault: %s", n.name, w.situation())
		}
		if n != leader && !n.gone && !n.server.StreamsFrom(leader.server) && !n.unserved(leader.server) {
			w.violate("%s does not stream from %s three minutes after the last fault: %s", n.name, leader.name, w.situation())
		}
	}
	if w.opts.Profile == Planned || w.opts.Profile == Backends {
		for _, r := range w.rows {
			if w.eng.Now.Sub(r.at) > settled && !r.leftBehind && !leader.server.HasRow(r.row) {
				w.violate("row %d, acknowledged by %s, is lost although only planned acts happened", r.row, r.node.name)
				return
			}
		}
	}
}

// situation says where everybody stands, for a violation.
func (w *World) situation() string {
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
