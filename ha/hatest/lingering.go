package hatest

import (
	"time"

	"github.com/tanist-ha/tanist/ha"
)

// Lingering is the profile of planned operations on servers that cannot end at once: a replication
// client that is no member does not read, and holds up the last checkpoint; the archiver is behind,
// and works on after it.
const Lingering Profile = "lingering"

// lingeringFault is a planned act while clients hang and archives are slow; now and then the store
// is away meanwhile.
func (w *World) lingeringFault(n *node) {
	for _, x := range w.nodes {
		x.server.Faults.HungClient = w.rng.IntN(2) == 0
		x.server.Faults.Backlog = 0
		if w.rng.IntN(2) == 0 {
			x.server.Faults.Backlog = w.bounded(0, 8*time.Minute)
		}
	}
	if w.rng.IntN(6) == 0 {
		w.outage(w.bounded(time.Second, 60*time.Second))
	}
	w.plannedFault(n)
}

// checkKill holds a node to leave a server alone that has written its last checkpoint: it only
// archives.
func (w *World) checkKill(a *agent) {
	if a.n.server.Parting() && a.machine.View().Lease.State == ha.LeaseNone {
		w.violate("%s kills a server that only sends and archives the end of its log", a.n.name)
	}
}

// endingTime is how long an agent may take to end with its server down: the authority has to be
// over, and the last request given up.
const endingTime = 10 * time.Second

// mustEnd holds an agent that was asked to end to it, also while the store is away.
func (w *World) mustEnd(a *agent, asked time.Time) {
	w.eng.After(time.Second, func() {
		s, now := a.n.server, w.eng.Now
		switch {
		case !a.alive():
			return
		case now.Before(a.n.pausedUntil) || now.Before(a.n.backlogUntil) || a.n.frozen:
			w.mustEnd(a, now)
			return
		}
		since := s.Ended()
		if since.Before(asked) {
			since = asked
		}
		if limit := a.machine.View().Settings.TTL + endingTime; s.PID() == 0 && a.task == 0 && now.Sub(since) > limit {
			w.violate("%s was asked to end, its server is down for %s, and it has not ended: %s", a.n.name, now.Sub(since), a.machine.Brief().Reason.Text)
		}
		w.mustEnd(a, asked)
	})
}
