package hatest

import (
	"strings"
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/pgmodel"
)

// Planned operations lose no row, with one exception (C7): the leader's agent exits while no
// standby that may lead has all its WAL, and does not return within W.

// shortExit is a leader that gave up its key in that state.
type shortExit struct {
	node *node
	log  []pgmodel.Record
	end  postgres.LSN // where its shutdown checkpoint begins
	at   time.Time
}

// noteShortExit looks at a release of the leader key by an agent that exits.
func (w *World) noteShortExit(a *agent, e ha.Event) {
	x, ok := e.(ha.Released)
	log := a.n.server.Log()
	if !ok || x.Fault != nil || w.opts.Profile != Planned || a.machine.View().Shutdown.IsZero() || len(log) == 0 {
		return
	}
	for _, n := range w.nodes {
		if n != a.n && n.mayLead() && n.server.Has(log[len(log)-1]) {
			return
		}
	}
	w.shortExit = &shortExit{a.n, log, a.n.server.Checkpoint(), w.eng.Now}
}

// mayLead reports whether n is a running standby that would take part in an election.
func (n *node) mayLead() bool {
	if _, standby := n.server.StandbySince(); !standby || n.agent == nil || n.noFailover {
		return false
	}
	v := n.agent.machine.View()
	return v.Shutdown.IsZero() && !v.Settings.Tags.NoFailover && !v.StandsAside(n.agent.now())
}

// excuseLeftBehind notes the rows that a promotion may lose by that exception.
func (w *World) excuseLeftBehind(n *node) {
	x, a := w.shortExit, n.agent
	if w.shortExit = nil; x == nil || a == nil {
		return
	}
	v, back := a.machine.View(), x.node.agent
	returned := back != nil && back.machine.View().Shutdown.IsZero() &&
		a.decided.Sub(back.machine.View().Self.Started) > settled
	lacks := int64(x.end) - int64(n.server.Position().LSN)
	if returned || a.decided.Sub(x.at) < v.Settings.TTL || lacks > v.Settings.MaximumLagOnFailover {
		return
	}
	for _, r := range x.log {
		if r.Row > 0 && !n.server.Has(r) && !w.rows[r.Row-1].leftBehind {
			w.rows[r.Row-1].leftBehind, a.leftBehind = true, true
		}
	}
}

// checkLeftBehindIsTold holds the leader that was promoted so to say it in the cluster's events.
func (w *World) checkLeftBehindIsTold(a *agent, action ha.Action) {
	x, ok := action.(ha.WriteEvent)
	if !ok || !a.leftBehind {
		return
	}
	if a.leftBehind = false; !strings.Contains(x.Event.Cause, "were left behind") {
		w.violate("%s has left rows behind, and its event says only: %s", a.n.name, x.Event.Cause)
	}
}
