package hatest

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/ha"
)

// Stale is the profile in which a node freezes between its decision to lead and its request, while
// another leads and stops cleanly: the node thaws with a live session, and a decision that is out
// of date (safety 3.6).
const Stale Profile = "stale"

// Elections is the profile in which leaders shut down cleanly, and the others have to agree at once
// on a successor.
const Elections Profile = "elections"

// electionTime is how long that may take when nothing is wrong: the stop, the answers, the
// promotion.
const electionTime = 6 * time.Second

// checkOwnPosition holds the winner of an election to have read its own position during the vacancy
// (safety 3.2). An older one rarely does harm, as each rival's question refreshes it: no affordable
// number of histories would show the difference.
func (w *World) checkOwnPosition(a *agent) {
	if v := a.machine.View(); w.opts.Profile == Branches && slices.Contains(a.machine.Chain(), "vacant.acquire") && v.Local.Sent.Before(v.Vacancy.Since) {
		w.violate("%s asks for the leader key with a position from before the election", a.n.name)
	}
}

// staleFault kills the leader's host, holds the first request for its key back, and lets whoever
// leads meanwhile stop.
func (w *World) staleFault() time.Duration {
	old := w.writableNode()
	if old == nil {
		return 5 * time.Second
	}
	w.holdBack = true
	w.stopAgent(old)
	w.eng.After(w.bounded(6*time.Second, 15*time.Second), func() {
		if next := w.writableNode(); next != nil && next != old && w.faulty {
			w.stopAgent(next)
		}
	})
	return w.bounded(60*time.Second, 90*time.Second)
}

// held is how long a request is held back, with the agent that sends it.
func (w *World) held(a *agent, r ha.Request) time.Duration {
	x, ok := r.Action.(ha.AcquireKey)
	if !ok || !w.holdBack || x.Request.Takeover != nil {
		return 0
	}
	w.holdBack = false
	d := w.bounded(10*time.Second, 22*time.Second)
	w.logf("%s freezes for %s before it asks for the leader key", a.n.name, d)
	a.n.touched = w.eng.Now
	a.n.pausedUntil = w.eng.Now.Add(d)
	w.eng.After(d, func() { a.deliver(ha.Tick{}) })
	return d
}

// onNewGrounds lets an acquire compare with what is, instead of with what its decision rested on.
func (w *World) onNewGrounds(r ha.Request) ha.Request {
	x, ok := r.Action.(ha.AcquireKey)
	if !ok || !w.opts.Mutant.Store.AnyGrounds {
		return r
	}
	c, err := w.cluster()
	if err != nil {
		return r
	}
	e := &x.Request.Expect
	e.Sync, e.Failsafe, e.History, e.Reserved = 0, c.FailsafeVersion, c.HistoryVersion, c.Reserved.Version
	if c.Sync != nil {
		e.Sync = c.Sync.Version
	}
	r.Action = x
	return r
}

// electionFault ends the leader's agent in order, and looks whether somebody leads soon.
func (w *World) electionFault() time.Duration {
	if old := w.writableNode(); old != nil && old.agent != nil {
		w.stopAgent(old)
		w.eng.After(electionTime, func() {
			if w.faulty && w.writableNode() == nil {
				w.violate("nobody leads %s after the leader was asked to end: %s", electionTime, w.situation())
			}
		})
	}
	return w.bounded(60*time.Second, 80*time.Second)
}

// Cached is the profile in which a node has seen a vacancy, is disconnected while another leads,
// and comes back to a store that was wiped meanwhile, and which that leader cannot reach (safety
// 2.2).
const Cached Profile = "cached"

// cachedFault is one such story.
func (w *World) cachedFault(n *node) time.Duration {
	old := w.writableNode()
	if old == nil || old == n || n.agent == nil {
		return 5 * time.Second
	}
	old.killHost()
	away := 0 * time.Second
	var look func()
	look = func() {
		if v := n.agent; v == nil || !w.faulty || v.machine.View().Vacancy.Since.IsZero() {
			if away += time.Millisecond; away < 40*time.Second {
				w.eng.After(time.Millisecond, look)
			}
			return
		}
		w.isolate(n, 20*time.Second)
		// when the links of n are whole again, so that these stay cut
		w.eng.After(20*time.Second+time.Millisecond, func() {
			if next := w.writableNode(); next != nil && w.faulty {
				w.isolate(next, w.bounded(15*time.Second, 25*time.Second))
				w.wipe()
			}
		})
	}
	w.eng.After(time.Millisecond, look)
	w.restartAgent(old, w.bounded(70*time.Second, 90*time.Second))
	return w.bounded(120*time.Second, 150*time.Second)
}
