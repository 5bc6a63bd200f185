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

// electionTimeout is how long that may take when nothing is wrong: the stop, the answers, the
// promotion.
const electionTimeout = 6 * time.Second

// lacksLocale picks the hosts that lack the locale of a database, in a third of the histories.
func lacksLocale(p Profile, seed uint64, host int) bool {
	return (p == Elections || p == Mixed || p == sited) && seed%3 == 2 && seed/3>>host&1 == 0
}

// checkOwnPosition checks that the winner of an election has read its own position during the
// vacancy (safety 3.2). An older position rarely does harm, because each rival's request refreshes
// it. So no affordable number of histories would show the difference without this check.
func (w *World) checkOwnPosition(a *agent) {
	v := a.machine.View()
	if w.opts.Profile == Branches && slices.Contains(a.machine.Chain(), "vacant.acquire") &&
		v.Local.Sent.Before(v.Vacancy.Since) {
		w.violate("%s asks for the leader key with a position from before the election", a.n.name)
	}
}

// staleFault stops the leader's agent, delays the first request for its key, and stops the node
// that leads in the meantime.
func (w *World) staleFault() time.Duration {
	old := w.writableNode()
	if old == nil {
		return 5 * time.Second
	}
	w.delayNextAcquire = true
	w.stopAgent(old)
	w.clock.After(w.randDuration(6*time.Second, 15*time.Second), func() {
		if next := w.writableNode(); next != nil && next != old && w.faultsActive {
			w.stopAgent(next)
		}
	})
	return w.randDuration(60*time.Second, 90*time.Second)
}

// delayAcquire freezes the agent that sends the request to be delayed, and returns the delay.
func (w *World) delayAcquire(a *agent, r ha.Request) time.Duration {
	x, ok := r.Action.(ha.AcquireKey)
	if !ok || !w.delayNextAcquire || x.Request.Takeover != nil {
		return 0
	}
	w.delayNextAcquire = false
	d := w.randDuration(10*time.Second, 22*time.Second)
	w.logf("%s freezes for %s before it asks for the leader key", a.n.name, d)
	a.n.lastFaultAt = w.clock.Now
	a.n.pausedUntil = w.clock.Now.Add(d)
	w.clock.After(d, func() { a.deliver(ha.Tick{}) })
	return d
}

// refreshPreconditions implements the mutant AnyGrounds: an acquire compares with the store's
// current state, instead of the state that its decision was based on.
func (w *World) refreshPreconditions(r ha.Request) ha.Request {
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

// electionFault shuts the leader's agent down cleanly, and checks that a node leads soon after.
func (w *World) electionFault() time.Duration {
	if old := w.writableNode(); old != nil && old.agent != nil {
		w.stopAgent(old)
		w.clock.After(electionTimeout, func() {
			if w.faultsActive && w.writableNode() == nil {
				w.violate("nobody leads %s after the leader was asked to end: %s", electionTimeout, w.describeNodes())
			}
		})
	}
	return w.randDuration(60*time.Second, 80*time.Second)
}

// Cached is the profile in which a node has seen a vacancy, is disconnected while another leads,
// and comes back to a store that was wiped meanwhile, and which that leader cannot reach (safety
// 2.2).
const Cached Profile = "cached"

// cachedFault plays one such sequence.
func (w *World) cachedFault(n *node) time.Duration {
	old := w.writableNode()
	if old == nil || old == n || n.agent == nil {
		return 5 * time.Second
	}
	old.killHost()
	waited := 0 * time.Second
	var pollVacancy func()
	pollVacancy = func() {
		if v := n.agent; v == nil || !w.faultsActive || v.machine.View().Vacancy.Since.IsZero() {
			if waited += time.Millisecond; waited < 40*time.Second {
				w.clock.After(time.Millisecond, pollVacancy)
			}
			return
		}
		w.isolate(n, 20*time.Second)
		// after the links of n are restored, so that these stay cut
		w.clock.After(20*time.Second+time.Millisecond, func() {
			if next := w.writableNode(); next != nil && w.faultsActive {
				w.isolate(next, w.randDuration(15*time.Second, 25*time.Second))
				w.wipeStore()
			}
		})
	}
	w.clock.After(time.Millisecond, pollVacancy)
	w.restartAgent(old, w.randDuration(70*time.Second, 90*time.Second))
	return w.randDuration(120*time.Second, 150*time.Second)
}
