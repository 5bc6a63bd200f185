package hatest

import (
	"context"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
)

// unlisted is the profile of standbys that have dropped out of /failsafe when the primary is lost
// or cut off. An operator forces failovers, and assumes only what is true (safety 3.13, A17).
const unlisted Profile = "unlisted"

// unlistedFault stops standbys until /failsafe omits them, and starts them when they cannot reach
// the primary any more. It returns the time until the next fault.
func (w *World) unlistedFault(n *node) time.Duration {
	l := w.writableNode()
	if l == nil || l.agent == nil {
		w.ordinaryFault(n)
		return w.randDuration(time.Second, 20*time.Second)
	}
	ttl := l.agent.machine.View().Settings.TTL
	lostAt, absence := w.randDuration(ttl, 2*ttl), w.randDuration(ttl, 5*ttl)
	for _, o := range w.nodes {
		if o != l && w.rng.IntN(4) > 0 {
			o.lastFaultAt = w.clock.Now
			w.stopAgent(o)
			w.restartAgent(o, lostAt+w.randDuration(0, 2*ttl))
		}
	}
	w.clock.After(lostAt, func() { w.loseOrIsolate(l, absence) })
	for range 4 {
		w.clock.After(lostAt+w.randDuration(0, absence+ttl), func() { w.forceFailover(w.randNode()) })
	}
	return lostAt + absence + w.randDuration(ttl, 2*ttl)
}

// loseOrIsolate causes one of two faults that the other members cannot tell apart.
func (w *World) loseOrIsolate(l *node, d time.Duration) {
	if !w.faultsActive {
		return
	}
	w.markAllFaulted()
	if w.rng.IntN(2) == 0 {
		l.killHost()
		w.restartAgent(l, d)
		return
	}
	w.cutStore(l, d)
	w.cutAll(l, d)
}

// forceFailover names n in a cluster without a leader key, as tanistctl does. Half of the time it
// also names the members that are down.
func (w *World) forceFailover(n *node) {
	c, err := w.cluster()
	if err != nil || !w.faultsActive || c.Leader != nil || c.Member(n.memberName) == nil {
		return
	}
	var down []string
	for _, o := range w.nodes {
		if o != n && o.agent == nil && o.server.PID() == 0 {
			down = append(down, o.memberName)
		}
	}
	f, prev := dcs.Failover{Candidate: n.memberName}, dcs.Version(0)
	if len(down) > 0 && w.rng.IntN(2) == 0 {
		f.AssumeStopped, f.AssumedAt = strings.Join(down, ","), c.Version
	}
	if c.Failover != nil {
		prev = c.Failover.Version
	}
	w.noteFailoverRequest(f)
	w.logf("operator: candidate %q, assumed to be stopped: %q", f.Candidate, f.AssumeStopped)
	_ = w.admin.PutFailover(context.Background(), prev, f)
}
