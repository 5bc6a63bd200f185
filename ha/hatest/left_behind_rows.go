package hatest

import (
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/pgmodel"
)

// Planned operations lose no row, with one exception (C7): for W after the leader has released its
// key, no member that has all its WAL takes part in the election.

// release is the state in which a leader gave up its key.
type release struct {
	log []pgmodel.Record
	end postgres.LSN // where its shutdown checkpoint begins
	at  time.Time
}

// recordRelease records a release of the leader key, unless the node lacks WAL of the one before.
func (w *World) recordRelease(a *agent, e ha.Event) {
	x, ok := e.(ha.Released)
	s := a.n.server
	if !ok || x.Fault != nil || w.opts.Profile != Planned || len(s.Log()) == 0 {
		return
	}
	if w.release == nil || w.release.isHeldBy(a.n) {
		w.release = &release{s.Log(), s.Checkpoint(), w.clock.Now}
	}
}

func (r *release) isHeldBy(n *node) bool { return n.server.Has(r.log[len(r.log)-1]) }

// isReleasedWALOutOfReach reports whether each member that has all WAL of the last release is
// absent, may not lead, or cannot report its position, or could not a moment ago.
func (w *World) isReleasedWALOutOfReach() bool {
	recently := w.clock.Now.Add(-rowSettleTime)
	return w.release != nil && !slices.ContainsFunc(w.nodes, func(n *node) bool {
		isHindered := n.refusesAgent || n.lastFaultAt.After(recently) || n.slowWorkUntil().After(recently)
		_, isStandby := n.server.StandbySince()
		isBarred := n.agent == nil || n.agent.isExiting || isStandby && !n.mayLead()
		return w.release.isHeldBy(n) && !isBarred && !isHindered
	})
}

// mayLead reports whether n is a running standby that would take part in an election.
func (n *node) mayLead() bool {
	if _, standby := n.server.StandbySince(); !standby || n.agent == nil || n.noFailover ||
		n.server.Faults.DiskFull || n.server.Faults.HungDisk {
		return false
	}
	v := n.agent.machine.View()
	return v.Shutdown.IsZero() && !v.Settings.Tags.NoFailover && !v.StandsAside(n.agent.now())
}

// allowLeftBehindRows notes the rows that a promotion may lose by that exception.
func (w *World) allowLeftBehindRows(n *node) {
	x, a := w.release, n.agent
	if w.release = nil; x == nil || a == nil || !n.election.lacksReleasedWAL {
		return
	}
	s, lacks := a.machine.View().Settings, int64(x.end)-int64(n.server.Position().LSN)
	if n.election.at.Sub(x.at) < s.TTL || lacks > s.MaximumLagOnFailover {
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
