package hatest

import (
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/postgres"
)

// Freezes is the profile of processes that stop for a while, or for good, at the worst moments:
// agents between a decision and its action, guards, whole machines; of postmasters that die and
// leave backends that continue answering, of checkpoints that take long when the guard's time has
// come, and of promotions that are obeyed long after they were asked for.
//
// What no software on the machine can prevent is left out: the agent and its guard gone or frozen
// at once while the server runs. A guard that was killed or frozen under a server that may write is
// replaced within a tenth of a second, or the server is stopped; until then its agent is spared.
const Freezes Profile = "freezes"

// freezeFault injects one of these faults, or an ordinary one.
func (w *World) freezeFault(n *node) time.Duration {
	n = w.leaderOr(n)
	n.lastFaultAt = w.clock.Now
	next := w.randDuration(500*time.Millisecond, 20*time.Second)
	switch w.rng.IntN(16) {
	case 0, 1:
		w.pauseAgent(n, w.randFreezeDuration())
	case 2:
		w.freezeHost(n, w.randFreezeDuration())
	case 3:
		if n.hasActiveGuard() {
			n.killGuard()
		}
	case 4:
		switch {
		case !n.hasActiveGuard():
		case n.agent.fence.guard.id%2 == 0:
			n.delayGuards(w.randFreezeDuration())
		default:
			n.freezeGuard(w.randFreezeDuration())
		}
	case 5, 6:
		w.freezeGuardThenAgent(n)
	case 7:
		f := &n.server.Faults
		f.Checkpoint = w.randDuration(time.Second, 30*time.Second)
		f.BeforeStop, f.LastCheckpoint = f.Checkpoint, f.Checkpoint
		w.logf("%s checkpoints take %s", n.name, f.Checkpoint)
		w.endFaultAfter(w.randDuration(10*time.Second, 60*time.Second), func() { f.Checkpoint = 0; n.endSlowTasks() })
		w.cutStore(n, w.randDuration(10*time.Second, 50*time.Second))
	case 8, 9:
		w.logf("%s postmaster killed", n.name)
		n.crash()
	case 10:
		n.server.Faults.LatePromote = w.randDuration(time.Second, 60*time.Second)
		w.endFaultAfter(w.randDuration(20*time.Second, 60*time.Second), n.endSlowTasks)
		w.requestHandover(n)
	case 11:
		if !n.isExemptFromFaults() {
			n.killAgent()
			w.restartAgent(n, w.randDuration(time.Millisecond, 3*time.Second))
		}
		return w.randDuration(time.Millisecond, 10*time.Second)
	case 12:
		w.ttlChangeFault()
	case 13:
		w.replaceIsolatedAgent(n)
	default:
		w.ordinaryFault(n)
	}
	return next
}

// replaceIsolatedAgent starts a new agent beside a server that runs on its old authority. It learns
// nothing from the store, and no member hears from it.
func (w *World) replaceIsolatedAgent(n *node) {
	if !n.isExemptFromFaults() {
		ttl := w.settings().TTL
		w.isolate(n, 2*ttl)
		w.loseAgent(n, w.randDuration(0, ttl*2/3))
	}
}

// ttlChangeFault changes the ttl at a bad moment: the store opens no new session, or the leader's
// agent dies before its key has moved to a new session, and so does the next agent.
func (w *World) ttlChangeFault() {
	l := w.writableNode()
	switch w.rng.IntN(3) {
	case 0:
		w.setRandomTTL()
		d := w.randDuration(5*time.Second, 40*time.Second)
		w.refuseRequests(&w.storeReadOnly, "refuses every write", d)
		if l != nil && w.rng.IntN(2) == 0 { // its key is still under a session of the old ttl
			w.clock.After(w.randDuration(0, d), func() {
				if w.faultsActive {
					w.loseAgent(l, w.randDuration(20*time.Second, 60*time.Second))
				}
			})
		}
	case 1:
		w.setTTL(60)
	case 2:
		w.setTTL(5)
		if l != nil {
			w.clock.After(w.randDuration(0, 300*time.Millisecond), func() { w.killTwice(l) })
		}
	}
}

// killTwice kills an agent, and the next one when it has taken the leader key over.
func (w *World) killTwice(n *node) {
	if n.isExemptFromFaults() || n.agent == nil {
		return
	}
	n.lastFaultAt = w.clock.Now
	n.killAgent()
	w.restartAgent(n, w.randDuration(time.Millisecond, 2*time.Second))
	n.killAtTakeover = true
	w.clock.After(5*time.Second, func() { n.killAtTakeover = false })
}

// randFreezeDuration draws the length of a freeze: either a moment, or up to fifteen seconds past
// the end of any authority.
func (w *World) randFreezeDuration() time.Duration {
	if w.rng.IntN(3) == 0 {
		return w.randDuration(50*time.Millisecond, 3*time.Second)
	}
	return w.randDuration(time.Second, 50*time.Second)
}

// hasActiveGuard reports whether the agent runs and its own guard watches its server. Only then may
// a fault hit the guard.
func (n *node) hasActiveGuard() bool {
	if n.agent == nil || n.frozen || n.isUnguarded || n.w.clock.Now.Before(n.pausedUntil) {
		return false
	}
	g := n.agent.fence.guard
	return g != nil && !g.dead && !g.isFrozen() && g.armed && g.isTargetAlive()
}

// isExemptFromFaults reports whether the agent must not be hit, because nothing else would watch
// the server.
func (n *node) isExemptFromFaults() bool {
	if n.isUnguarded && n.server.PID() == 0 && !n.server.Orphaned() {
		n.isUnguarded = false
	}
	return n.isUnguarded && n.w.exempt(exemptUnguarded) ||
		n.writesUnderEndedSession() && n.w.exempt(exemptEndedSession) || n.isLeavingMaintenance()
}

// writesUnderEndedSession reports whether the node's server may still write under a session that
// the store has ended early. Assumption A1 says that the agent does not die or freeze before it has
// noticed and the server is down.
func (n *node) writesUnderEndedSession() bool {
	if n.endedSession == "" || n.w.recordsRenewals() {
		return false
	}
	if a := n.agent; a == nil {
		n.endedSession = ""
	} else if v := a.machine.View(); v.Session.ID != n.endedSession {
		if !n.server.Writable() || v.Lease.State == ha.LeaseHeld {
			n.endedSession = ""
		}
	}
	return n.endedSession != ""
}

// freezeHost stops everything on a host for a while. Its clocks keep running. Afterwards the guard
// runs before the server responds. That order is a numbered assumption, which only a hardware
// watchdog makes unnecessary (safety section 6).
func (w *World) freezeHost(n *node, d time.Duration) {
	if n.frozen || n.isExemptFromFaults() {
		return
	}
	w.logf("%s host frozen for %s", n.name, d)
	n.frozen, n.frozenUntil = true, w.clock.Now.Add(d)
	if n.agent != nil && n.pausedUntil.Before(n.frozenUntil) {
		n.pausedUntil = n.frozenUntil
	}
	w.clock.After(d, n.thaw)
}

// thaw resumes a frozen host.
func (n *node) thaw() {
	if !n.frozen {
		return
	}
	w := n.w
	w.logf("%s host goes on", n.name)
	n.frozen, n.lastFaultAt = false, w.clock.Now
	if !n.pausedUntil.After(n.frozenUntil) { // otherwise its agent is paused by another fault
		n.backlogUntil, n.pausedUntil = laterOf(n.backlogUntil, n.pausedUntil), w.clock.Now
	}
	for _, g := range n.guards {
		g.thaw()
	}
	for _, f := range n.afterThaw {
		w.clock.After(w.randDuration(0, time.Millisecond), f)
	}
	n.afterThaw = nil
	if a := n.agent; a != nil {
		w.clock.After(0, func() { a.deliver(ha.Tick{}) })
	}
}

// freezeGuardThenAgent freezes the guard, and then the agent right after it has sent the guard a
// renewal. Both resume when the guard's old deadline has passed, with the new deadline still in the
// guard's channel.
func (w *World) freezeGuardThenAgent(n *node) {
	if !n.hasActiveGuard() {
		return
	}
	a, g := n.agent, n.agent.fence.guard
	oldDeadline := g.order.Fast
	w.logf("%s guard frozen, and the agent when it renews", n.name)
	g.frozenUntil, n.isUnguarded = oldDeadline.Add(w.randDuration(time.Millisecond, 50*time.Millisecond)), true
	w.clock.At(g.frozenUntil, g.thaw)
	a.afterArm = func() { // the message is in the channel
		if a.alive() && w.clock.Now.Before(g.frozenUntil) && a.fence.guard == g && g.order.Fast.Equal(oldDeadline) {
			w.logf("%s agent frozen: the guard was told, and has not heard it", n.name)
			n.pausedUntil = g.frozenUntil.Add(w.randDuration(time.Millisecond, 20*time.Millisecond))
			a.at(n.pausedUntil, func() { n.lastFaultAt = w.clock.Now; a.deliver(ha.Tick{}) })
		}
	}
}

// faultAtAction hits an agent between a decision and its action, or right after the action.
func (w *World) faultAtAction(a *agent, r ha.Request) {
	n := a.n
	_, arming := r.Action.(ha.ArmFence)
	if arming && n.killAtTakeover && a.machine.View().TookOver && !n.isExemptFromFaults() && w.faultsActive {
		n.killAtTakeover, n.lastFaultAt = false, w.clock.Now
		n.killAgent()
		w.restartAgent(n, w.randDuration(5*time.Second, 60*time.Second))
		return
	}
	if !w.hasProfile(Freezes) || !w.faultsActive || w.clock.Now.Before(n.pausedUntil) {
		return
	}
	if !isCriticalAction(r.Action) || w.rng.IntN(12) != 0 || n.isExemptFromFaults() {
		return
	}
	n.lastFaultAt = w.clock.Now
	w.logf("%s is hit at: %s", n.name, r.Action.Name())
	hit := func(f func()) {
		d := w.randDuration(0, 30*time.Millisecond)
		if w.rng.IntN(2) == 0 {
			f()
			return
		}
		w.clock.After(d, func() {
			if a.alive() && !n.isExemptFromFaults() {
				f()
			}
		})
	}
	switch w.rng.IntN(5) {
	case 0, 1:
		back := w.randDuration(time.Millisecond, 60*time.Second)
		hit(func() { n.killAgent(); w.restartAgent(n, back) })
	case 2, 3:
		d := w.randFreezeDuration()
		hit(func() { w.pauseAgent(n, d) })
	case 4:
		d := w.randFreezeDuration()
		hit(func() { w.freezeHost(n, d) })
	}
}

// isCriticalAction reports whether it matters that an agent can safely die or freeze at this
// action.
func isCriticalAction(a ha.Action) bool {
	switch a := a.(type) {
	case ha.AcquireKey, ha.ArmFence, ha.ReleaseKey, ha.DisarmFence:
		return true
	case ha.RunTask:
		switch a.Task.Kind {
		case postgres.TaskPromote, postgres.TaskStart, postgres.TaskStop, postgres.TaskClone, postgres.TaskRewind:
			return true
		}
	}
	return false
}

// GuardMutant is a defect of the model of the guard.
type GuardMutant string

// Defects of guards.
const (
	BlindGuard GuardMutant = "blind"    // it does not read its channel before it fires
	NoSweep    GuardMutant = "no sweep" // nobody ends what a dead postmaster has left
)

// now is the agent's clock.
func (a *agent) now() time.Time { return a.n.w.clock.Now.Add(a.skew()) }

func (a *agent) skew() time.Duration {
	if f := a.n.w.opts.Mutant.Clock; f != nil {
		return f(a.n.w.clock.Now.Sub(epoch))
	}
	return 0
}

// toWorldTime converts a time from the agent's clock to the world's.
func (a *agent) toWorldTime(t time.Time) time.Time {
	if t.IsZero() {
		return t
	}
	return t.Add(-a.skew())
}

// orderInWorldTime converts the times of a fence order to the world's clock.
func (a *agent) orderInWorldTime(o ha.FenceOrder) ha.FenceOrder {
	o.Fast, o.Quit = a.toWorldTime(o.Fast), a.toWorldTime(o.Quit)
	o.Kill, o.At = a.toWorldTime(o.Kill), a.toWorldTime(o.At)
	return o
}
