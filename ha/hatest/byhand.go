package hatest

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/postgres"
)

// A promotion by hand can lead to two states that only a person can resolve (C9 of the guarantees).
// A history ends there, and is counted.

// handPromotion is a promotion that reserved no timeline.
type handPromotion struct {
	n    *node
	at   postgres.Position
	when time.Time
}

// noteTwin ends the history if n was promoted to the timeline and position of a promotion by hand
// that it could not know of.
func (w *World) noteTwin(n *node) {
	for _, p := range w.byHand {
		if p.n != n && p.at == n.server.Position() && !w.couldKnow(n, p) {
			w.needsPerson = p.n.name + " was promoted by hand, and " + n.name + " at the same position"
		}
	}
}

// couldKnow reports whether n has read of p, or the agent beside p has seen it and could tell n
// through the store.
func (w *World) couldKnow(n *node, p handPromotion) bool {
	if n.agent == nil {
		return false
	}
	tells := p.n.agent != nil && !w.apart(n, p.n) && p.n.agent.machine.View().Local.Sent.After(p.when)
	return slices.ContainsFunc(n.agent.machine.View().Store.Cluster.Members, func(m dcs.Member) bool {
		return m.Name == p.n.called && (tells || max(uint64(m.Data.Timeline), m.Data.TanistTimeline) >= uint64(p.at.Timeline))
	})
}

// twoBranches reports whether the newest timeline was made by hand and lacks too much of the last
// leader's WAL to lead.
func (w *World) twoBranches() bool {
	c, err := w.cluster()
	return err == nil && slices.ContainsFunc(w.byHand, func(p handPromotion) bool {
		at := p.n.server.Position()
		newer := slices.ContainsFunc(w.nodes, func(n *node) bool { return n.server.Position().Timeline > p.at.Timeline })
		return p.n.agent != nil && at.Timeline == p.at.Timeline && !newer &&
			int64(c.Status.Optime)-int64(at.LSN) > p.n.agent.machine.View().Settings.MaximumLagOnFailover
	})
}

// contested reports whether n acknowledges as, or beside, a server that was promoted by hand. Only
// one of the two branches survives, so nothing is promised for such rows (A5).
func (w *World) contested(n *node, key *dcs.Sync) bool {
	rival := func(o *node) bool { return o != n && o.beside }
	return n.beside && (key.Leader != n.called || slices.ContainsFunc(w.nodes, rival))
}

// stopByHand is pg_ctl stop, by somebody at the machine.
func (n *node) stopByHand() {
	n.w.logf("%s stopped by hand", n.name)
	n.stoppedByHand = n.server.PID()
	n.server.StopByHand()
}
