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

// earlyExit is a leader that gave up its key in that state.
type earlyExit struct {
	node *node
	log  []pgmodel.Record
	end  postgres.LSN // where its shutdown checkpoint begins
	at   time.Time
}

// recordEarlyExit records a release of the leader key by an agent that exits in that state.
func (w *World) recordEarlyExit(a *agent, e ha.Event) {
	x, ok := e.(ha.Released)
	log := a.n.server.Log()
	if !ok || x.Fault != nil || w.opts.Profile != Planned || a.machine.View().Shutdown.IsZero() || len(log) == 0 {
		return
	}
	for _, n := range w.nodes {
		if n != a.n && n.mayLead() && !n.refusesAgent && n.server.Has(log[len(log)-1]) {
			return
		}
	}
	w.earlyExit = &earlyExit{a.n, log, a.n.server.Checkpoint(), w.clock.Now}
}

// mayLead reports whether n is a running standby that would take part in an election.
func (n *node) mayLead() bool {
	if _, standby := n.server.StandbySince(); !standby || n.agent == nil || n.noFailover || n.server.Faults.DiskFull {
		return false
	}
	v := n.agent.machine.View()
	return v.Shutdown.IsZero() && !v.Settings.Tags.NoFailover && !v.StandsAside(n.agent.now())
}

// allowLeftBehindRows notes the rows that a promotion may lose by that exception.
func (w *World) allowLeftBehindRows(n *node) {
	x, a := w.earlyExit, n.agent
	if w.earlyExit = nil; x == nil || a == nil {
		return
	}
	v, back := a.machine.View(), x.node.agent
	returned := back != nil && back.machine.View().Shutdown.IsZero() &&
		n.election.at.Sub(back.machine.View().Self.Started) > rowSettleTime
	lacks := int64(x.end) - int64(n.server.Position().LSN)
	if returned || n.election.at.Sub(x.at) < v.Settings.TTL || lacks > v.Settings.MaximumLagOnFailover {
		return
	}
	for _, r := range x.log {
		if r.Row > 0 && !n.server.Has(r) && !w.rows[r.Row-1].leftBehind {
			w.rows[r.Row-1].leftBehind, a.mustReportLoss = true, w.exempt(exemptLeftBehind)
		}
	}
}

// checkLossIsReported checks that a leader whose promotion lost such rows reports it in the
// cluster's events.
func (w *World) checkLossIsReported(a *agent, action ha.Action) {
	x, ok := action.(ha.WriteEvent)
	if !ok || !a.mustReportLoss {
		return
	}
	if a.mustReportLoss = false; !strings.Contains(x.Event.Cause, "were left behind") {
		w.violate("%s has left rows behind, and its event says only: %s", a.n.name, x.Event.Cause)
	}
}
