package hatest

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// A manual promotion can lead to two servers on the same timeline, which no agent can notice (C9 of
// the guarantees). A history ends there, and is counted.

// manualPromotion is a promotion that reserved no timeline.
type manualPromotion struct {
	n    *node
	at   postgres.Position
	when time.Time
	seen time.Time // since when its agent has known of it, and has had the store; zero before that
}

// promoteByHand runs pg_ctl promote on the host.
func (n *node) promoteByHand() error {
	err := n.server.PromoteByHand()
	if err == nil {
		p := manualPromotion{n: n, at: n.server.Position(), when: n.w.clock.Now}
		n.w.manualPromotions = append(n.w.manualPromotions, p)
	}
	return err
}

// wasPromotedByHandTo reports whether n has taken that timeline in a manual promotion.
func (n *node) wasPromotedByHandTo(t postgres.Timeline) bool {
	return slices.ContainsFunc(n.w.manualPromotions, func(p manualPromotion) bool {
		return p.n == n && p.at.Timeline == t
	})
}

// sharesTimelineWithManualBranch reports whether another server is still on a branch that was made
// by hand, and has the number of the timeline of n. Their positions then look comparable.
func (n *node) sharesTimelineWithManualBranch() bool {
	t, row := n.server.Position().Timeline, n.w.rows[n.unreplicatedRow.Row-1]
	return slices.ContainsFunc(n.w.nodes, func(o *node) bool {
		at := o.server.Position()
		return o != n && at.Timeline == t && at.LSN >= row.end.LSN && o.wasPromotedByHandTo(t)
	})
}

// detectDuplicateTimeline ends the history if n was promoted to the same timeline and position as a
// manual promotion that it could not know about.
func (w *World) detectDuplicateTimeline(n *node) {
	for _, p := range w.manualPromotions {
		if p.n != n && p.at == n.server.Position() && !w.couldKnowOf(n, p) {
			w.leaveToOperator(exemptDuplicateTimeline,
				p.n.name+" was promoted by hand, and "+n.name+" at the same position")
		}
	}
}

// noteSeenPromotions runs after each step of an agent.
func (w *World) noteSeenPromotions(a *agent) {
	for i, p := range w.manualPromotions {
		v := a.machine.View()
		if p.n == a.n && p.seen.IsZero() && v.Local.Sent.After(p.when) && v.Store.Problem == "" {
			w.manualPromotions[i].seen = w.clock.Now
		}
	}
}

// couldKnowOf reports whether n has read about p, or whether the agent on p's node has observed p
// and could publish it to n through the store.
func (w *World) couldKnowOf(n *node, p manualPromotion) bool {
	if n.agent == nil {
		return false
	}
	couldPublish := !p.seen.IsZero() && n.election.at.Sub(p.seen) > time.Second && !w.areDisconnected(n, p.n)
	return slices.ContainsFunc(n.agent.machine.View().Store.Cluster.Members, func(m dcs.Member) bool {
		timeline := max(uint64(m.Data.Timeline), m.Data.TanistTimeline)
		return m.Name == p.n.memberName && (couldPublish || timeline >= uint64(p.at.Timeline))
	})
}

// isOnContestedBranch reports whether n acknowledges as, or beside, a server that was promoted by
// hand. Only one of the two branches survives, so nothing is promised for such rows (A5). Until n
// leads, a rival that has become a standby on its own branch can still win the election.
func (w *World) isOnContestedBranch(n *node, key *dcs.Sync) bool {
	leads := n.agent != nil && (*state.View)(n.agent.machine.View()).Leads()
	rival := func(o *node) bool {
		return o != n && (o.hasRivalPrimary || !leads && o.wasPromotedByHandTo(o.server.Position().Timeline))
	}
	return n.hasRivalPrimary && (key == nil || key.Leader != n.memberName || slices.ContainsFunc(w.nodes, rival))
}

// hasOutlivedRivals reports whether n leads, and all others stream its branch.
func (n *node) hasOutlivedRivals() bool {
	w := n.w
	isApart := func(o *node) bool {
		log := o.server.Log()
		follows := o.server.StreamsFrom(n.server) && len(log) > 0 && n.server.Has(log[len(log)-1])
		return o != n && !o.isRemoved && !follows
	}
	key := w.syncKey()
	return w.lastHolder == n && !w.settings().Paused && (key == nil || key.Leader == n.memberName) &&
		!slices.ContainsFunc(w.nodes, isApart)
}

// stopByHand simulates an operator who runs pg_ctl stop on the host.
func (n *node) stopByHand() {
	n.w.logf("%s stopped by hand", n.name)
	n.manuallyStoppedPID = n.server.PID()
	n.server.StopByHand()
}
