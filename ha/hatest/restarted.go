package hatest

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/cluster/restapi"
	"github.com/tanist-ha/tanist/postgres"
)

// restarted is the profile in which one standby alone has the last rows of a lost leader, and is
// restarted just before the election. It starts slowly, or reports a lower bound for a while.
// Replication is asynchronous for even seeds, and by quorum for odd ones (safety 3.2).
const restarted Profile = "restarted"

func restartedConfig(seed uint64) string {
	if seed%2 == 0 {
		return `{"ttl":20,"loop_wait":3,"retry_timeout":5}`
	}
	return `{"ttl":20,"loop_wait":3,"retry_timeout":5,"synchronous_mode":"quorum","synchronous_mode_strict":true}`
}

// restartedFault is one such story. It returns the time until the next.
func (w *World) restartedFault(ahead *node) time.Duration {
	leader := w.writableNode()
	for _, n := range w.nodes {
		if leader == nil || leader == ahead || n != leader && !n.server.StreamsFrom(leader.server) {
			return 5 * time.Second
		}
	}
	behind := w.bounded(4*time.Second, 10*time.Second)
	for _, n := range w.nodes {
		if n != leader && n != ahead {
			n.slowUntil = w.eng.Now.Add(behind + time.Second)
		}
	}
	w.eng.After(behind, func() {
		if !w.faulty {
			return
		}
		leader.killHost()
		w.restartAgent(leader, 90*time.Second)
		w.complete = &elector{ahead.name, ahead.server.Log()}
		w.eng.After(w.bounded(10*time.Second, 19*time.Second), func() { w.restartSlowly(ahead) })
	})
	return behind + 150*time.Second
}

// restartSlowly crashes a standby that then takes less than W to report its exact position. A voter
// may take longer.
func (w *World) restartSlowly(n *node) {
	if _, standby := n.server.StandbySince(); !standby || !w.faulty {
		return
	}
	f := &n.server.Faults
	f.Slow, f.Reread = w.bounded(0, 5*time.Second), w.bounded(0, 12*time.Second)
	if w.syncKey() != nil {
		f.Reread *= 3
	}
	w.logf("%s postmaster killed: it starts in %s, and replays for %s", n.name, f.Slow, f.Reread)
	n.crash()
	w.eng.After(15*time.Second, func() { f.Slow, f.Reread = 0, 0 })
}

// checkComplete holds the winner of such an election to have all rows of the restarted standby.
func (w *World) checkComplete(n *node) {
	e := w.complete
	if w.complete = nil; e == nil || w.standsAside(e.name) {
		return
	}
	for _, r := range e.log {
		if r.Row > 0 && !n.server.Has(r) {
			w.violate("%s was promoted and lacks row %d, which %s has had since before its restart",
				n.name, r.Row, e.name)
			return
		}
	}
}

// standsAside reports whether an asynchronous standby may not lead, as for lack of a required
// watchdog. Nobody waits for its WAL then (C7).
func (w *World) standsAside(name string) bool {
	a := w.node(name).agent
	return w.syncKey() == nil && a != nil && a.machine.View().StandsAside(a.now())
}

// stateWithoutSQL is what a member says of a server that answers no query.
func stateWithoutSQL(v *ha.View, o *postgres.Observation) dcs.State {
	switch {
	case o.Refused:
		return dcs.StateRunning
	case o.DataDir == postgres.DataDirUnfinished:
		return dcs.StateCreating
	case v.Task != nil && v.Task.Task.Kind == postgres.TaskStop:
		return dcs.StateStopping
	case o.Postmaster != nil, v.Task != nil && v.Task.Task.Kind == postgres.TaskStart:
		return dcs.StateStarting
	case v.Local.StartFailures > 0:
		return dcs.StateStartFailed
	case !v.Local.Crashed.IsZero():
		return dcs.StateCrashed
	}
	return dcs.StateStopped
}

// qualify adds to an answer what its position proves. Patroni does not say.
func (n *node) qualify(p *ha.PeerAnswer, o postgres.Observation) {
	if n.patroni {
		p.Unverified = p.NotStreaming && (o.SQL.Received == 0 || o.SQL.Received == o.SQL.Replayed)
		return
	}
	state := restapi.WALStateOf(o)
	p.LowerBound, p.NoData = state == restapi.WALLowerBound, state == restapi.WALNone
	if !p.Leads {
		p.GaveUp = n.agent.machine.View().GaveUp
	}
}
