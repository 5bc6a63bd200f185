package hatest

import (
	"time"

	"github.com/tanist-ha/tanist/ha"
)

// Lingering is the profile of planned operations on servers that cannot end at once: a replication
// client that is no member does not read, and holds up the last checkpoint; the archiver is behind,
// and works on after it.
const Lingering Profile = "lingering"

// lingeringFault plays a planned operation while clients hang and archiving is slow. Sometimes the
// store is unreachable meanwhile.
func (w *World) lingeringFault(n *node) {
	for _, x := range w.nodes {
		x.server.Faults.HungClient = w.rng.IntN(2) == 0
		var backlog time.Duration
		if w.rng.IntN(2) == 0 {
			backlog = w.randDuration(0, 8*time.Minute)
		}
		if !x.server.Stopping() { // else it is working off the earlier one, which the judge must see
			x.server.Faults.Backlog = backlog
		}
	}
	if w.rng.IntN(6) == 0 {
		w.storeOutage(w.randDuration(time.Second, 60*time.Second))
	}
	w.plannedFault(n)
}

// checkKill checks that a node does not kill a server that has written its last checkpoint and only
// archives.
func (w *World) checkKill(a *agent) {
	if a.n.server.Parting() && a.machine.View().Lease.State == ha.LeaseNone {
		w.violate("%s kills a server that only sends and archives the end of its log", a.n.name)
	}
}

// agentExitTimeout is how long an agent may take to exit once its server is down. Its authority
// must end, and its last request must be abandoned.
const agentExitTimeout = 10 * time.Second

// expectExit checks that an agent exits after a shutdown request, even if the store is unreachable.
func (w *World) expectExit(a *agent, asked time.Time) {
	w.clock.After(time.Second, func() {
		s, now := a.n.server, w.clock.Now
		switch {
		case !a.alive():
			return
		case now.Before(a.n.pausedUntil) || a.n.frozen,
			now.Before(a.n.backlogUntil) && w.exempt(exemptShortenedFreeze):
			w.expectExit(a, now)
			return
		}
		since := s.Ended()
		if since.Before(asked) {
			since = asked
		}
		v := a.machine.View()
		limit := max(v.Settings.TTL, v.Lease.Auth.TTL) + agentExitTimeout // a session keeps its ttl
		if s.PID() == 0 && a.taskID == 0 && now.Sub(since) > limit {
			w.violate("%s was asked to end, its server is down for %s, and it has not ended: %s",
				a.n.name, now.Sub(since), a.machine.Brief().Reason.Text)
		}
		w.expectExit(a, asked)
	})
}
