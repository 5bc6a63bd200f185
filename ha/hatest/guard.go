package hatest

import (
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/pgmodel"
)

// guard is one guard process of a host. It ends its postmaster at a deadline, whatever happens to
// the agent that started it. While it is frozen, messages wait in its channel.
type guard struct {
	n           *node
	id          int
	owner       *agent // the agent that controls it; nil if that agent is dead
	dead        bool
	frozenUntil time.Time // frozen until then
	inbox       []func()  // its channel

	armed      bool
	target     int           // the postmaster's pid; 0 for the one that is about to be started
	order      ha.FenceOrder // in the machine's own clock
	newestFast time.Time     // the latest T_fast that was put into its channel
	newestKill time.Time     // the T_kill of that order
	newestPID  int           // the postmaster of that order
	fired      bool
	wakeAt     time.Time // when its timer expires; zero if it is not set
}

// Times of guards.
const (
	// handshakeTimeout is how long an old guard has to reply to its successor.
	handshakeTimeout = 200 * time.Millisecond
	// guardPatience is how long a guard may be silent before a spare is asked.
	guardPatience = 500 * time.Millisecond
	// shutdownPollInterval is how often a guard checks a server that writes its last checkpoint.
	shutdownPollInterval = 100 * time.Millisecond
)

// isFrozen reports whether the guard runs no instruction now.
func (g *guard) isFrozen() bool { return g.n.frozen || g.n.w.clock.Now.Before(g.frozenUntil) }

// send puts a message into the channel; the guard takes it at once unless it is frozen.
func (g *guard) send(message func()) {
	g.inbox = append(g.inbox, message)
	if !g.isFrozen() {
		g.drainInbox()
	}
}

// drainInbox takes everything from the channel.
func (g *guard) drainInbox() {
	for len(g.inbox) > 0 && !g.dead {
		m := g.inbox[0]
		g.inbox = g.inbox[1:]
		m()
	}
}

// thaw resumes a frozen guard. Its timer may have expired, but it reads its messages first.
func (g *guard) thaw() {
	if g.dead || g.isFrozen() {
		return
	}
	if g.n.w.opts.Mutant.Guard != BlindGuard {
		g.drainInbox()
	}
	g.enforceDeadlines()
	g.drainInbox()
	if g.armed && g.target != 0 && !g.isTargetAlive() {
		g.sweepDead()
	}
}

// isTargetAlive reports whether the postmaster that it guards runs.
func (g *guard) isTargetAlive() bool { return g.target != 0 && g.target == g.n.server.PID() }

// arm applies an order. It returns the reason for a refusal, or "" to acknowledge.
func (g *guard) arm(pid int, o ha.FenceOrder) (refusal string) {
	switch {
	case g.fired:
		return "the guard has fired"
	case pid == 0 && g.isTargetAlive():
		return "the postmaster that it guards is alive"
	case pid != 0 && pid != g.n.server.PID():
		return "there is no such postmaster"
	}
	if g.armed && pid == g.target { // each of its deadlines only ever grows
		o.Fast = laterOf(o.Fast, g.order.Fast)
		o.Quit = laterOf(o.Quit, g.order.Quit)
		o.Kill = laterOf(o.Kill, g.order.Kill)
	}
	if pid != g.target && g.target != 0 {
		g.n.server.Sweep()
	}
	if pid != g.target && g.armed { // the orders for another process no longer count
		g.newestFast = o.Fast
	}
	g.armed, g.target, g.order = true, pid, o
	g.setTimer(o.Fast)
	return ""
}

func laterOf(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// disarm stops guarding the server, or the leftovers of a dead one. It returns false if the caller
// considers the server down although it runs. wasPaused says that the order was given in
// maintenance mode: its agent may be dead by now.
func (g *guard) disarm(running *postgres.Postmaster, wasPaused bool) bool {
	s := g.n.server
	if g.isTargetAlive() && (running == nil || running.PID != g.target) {
		return false
	}
	if g.isTargetAlive() && s.Writable() && !wasPaused {
		g.n.w.violate("the fence of %s is dismissed while its server takes writes", g.n.name)
	}
	if g.target != 0 && !g.isTargetAlive() {
		s.Sweep()
	}
	g.armed, g.target, g.newestFast = false, 0, time.Time{}
	return true
}

// attach makes the postmaster that is being started the target. It returns false if the guard is
// not armed for a start, or if its deadline has passed: an agent that was frozen in between is too
// late.
func (g *guard) attach(pid int) bool {
	if g == nil || !g.n.w.clock.Now.Before(g.order.Fast) {
		return false
	}
	if g.dead || g.isFrozen() || !g.armed || g.fired || g.target != 0 {
		return false
	}
	g.target = pid
	return true
}

// targetDied sweeps what the postmaster has left. A guard without an agent then exits.
func (g *guard) targetDied() {
	g.n.w.clock.After(g.n.w.randDuration(100*time.Microsecond, 2*time.Millisecond), func() {
		if !g.dead && !g.isFrozen() { // a frozen guard does this when it resumes
			g.sweepDead()
		}
	})
}

func (g *guard) sweepDead() {
	if g.n.server.PID() == 0 {
		g.n.server.Sweep()
	}
	if g.owner == nil || g.fired {
		g.dead = true
	}
}

// setTimer schedules enforceDeadlines for t, unless it is scheduled earlier.
func (g *guard) setTimer(t time.Time) {
	if !g.wakeAt.IsZero() && !g.wakeAt.After(t) {
		return
	}
	g.wakeAt = t
	g.n.w.clock.At(t, func() {
		if !g.dead && g.wakeAt.Equal(t) {
			g.wakeAt = time.Time{}
			if !g.isFrozen() {
				g.enforceDeadlines()
			}
		}
	})
}

// enforceDeadlines takes the step whose deadline has passed, and sets the timer for the next.
func (g *guard) enforceDeadlines() {
	now, s := g.n.w.clock.Now, g.n.server
	switch {
	case g.dead || !g.armed || !g.isTargetAlive():
	case now.Before(g.order.Fast):
		g.setTimer(g.order.Fast)
	case !g.fired:
		g.fire(now)
	case !now.Before(g.order.Kill) && s.Stopping():
		g.setTimer(now.Add(shutdownPollInterval)) // it only makes its checkpoint
		if now.Sub(g.order.Kill) >= pgmodel.PartingTime {
			s.Release()
		}
	case !now.Before(g.order.Quit) && !s.Stopping():
		g.n.w.logf("%s guard kills", g.n.name)
		g.n.guardKilledAt = now
		s.Kill()
	case now.Before(g.order.Quit):
		g.setTimer(g.order.Quit)
	default:
		g.setTimer(g.order.Kill)
	}
}

// fire begins the escalation. Client sessions end, unless a backend hangs. A guard that was frozen
// past its last deadline kills at once.
func (g *guard) fire(now time.Time) {
	w, s := g.n.w, g.n.server
	if now.Before(g.newestFast) {
		w.violate("the guard of %s fires although it was told of a later end: nobody has done anything wrong", g.n.name)
	}
	if g.n.inMaintenance() && !g.isArmedAfterMaintenance() &&
		!(g.couldNotBeDismissed() && w.exempt(exemptGuardInMaintenance)) {
		w.violate("the guard of %s ends its server in maintenance mode", g.n.name)
	}
	g.fired = true
	w.guardsFired++
	kill := !now.Before(g.order.Kill)
	w.logf("%s guard fires (kill %v)", g.n.name, kill)
	if a := g.owner; a != nil {
		w.clock.After(time.Millisecond, func() {
			a.deliver(ha.FenceLost{Loss: ha.FenceLoss{Cause: "it has fired", Fired: true}})
		})
	}
	hung := w.rng.IntN(4) == 0
	switch {
	case kill, s.Starting():
		s.Kill()
	case hung && !s.Stopping():
		g.setTimer(g.order.Quit)
	default:
		s.Interrupt()
		g.setTimer(g.order.Quit)
	}
}

// crash ends the postmaster as SIGKILL does. Its backends may survive and keep serving clients.
func (n *node) crash() {
	orphans := n.server.Writable() && n.w.rng.IntN(2) == 0
	n.drawRedo()
	if n.server.PID()%4 == 3 { // half of those with a long recovery
		n.server.CrashUnflushed(orphans)
	} else {
		n.server.Crash(orphans)
	}
	if orphans {
		n.w.logf("%s backends live on", n.name)
	}
}

// newGuard starts a guard process.
func (n *node) newGuard(a *agent) *guard {
	n.w.guardCount++
	live := n.guards[:0]
	for _, g := range n.guards {
		if !g.dead {
			live = append(live, g)
		}
	}
	g := &guard{n: n, id: n.w.guardCount, owner: a}
	if n.areGuardsDelayed() {
		g.frozenUntil = n.guardsDelayedUntil
		n.w.clock.At(g.frozenUntil, g.thaw)
	}
	n.guards = append(live, g)
	return g
}

// orphanGuards detaches the guards of an agent that has died. An armed guard stays as long as its
// postmaster.
func (n *node) orphanGuards(a *agent) {
	for _, g := range n.guards {
		if g.owner == a {
			g.owner = nil
			g.dead = g.dead || !g.armed || g.target == 0
		}
	}
}

// killGuard ends the guard of the node's agent.
func (n *node) killGuard() {
	a := n.agent
	g := a.fence.guard
	if g == nil || g.dead {
		return
	}
	n.w.logf("%s guard killed", n.name)
	g.dead, n.isUnguarded = true, true
	if answer := a.fence.answer; n.areGuardsDelayed() { // a replacement has only a second
		a.at(n.w.clock.Now.Add(time.Second), func() { answer("no acknowledgement") })
	}
	n.w.clock.After(n.w.randDuration(200*time.Microsecond, time.Millisecond), func() {
		a.deliver(ha.FenceLost{Loss: ha.FenceLoss{Cause: "the guard was killed"}})
	})
}

// freezeGuard stops the guard of the node's agent for a while.
func (n *node) freezeGuard(d time.Duration) {
	g := n.agent.fence.guard
	if g == nil || g.dead {
		return
	}
	n.w.logf("%s guard frozen for %s", n.name, d)
	g.frozenUntil, n.isUnguarded, n.agent.afterArm = n.w.clock.Now.Add(d), true, nil
	n.w.clock.At(g.frozenUntil, g.thaw)
}

// delayGuards freezes the guard of the node's agent for a while, and any that would replace it.
func (n *node) delayGuards(d time.Duration) {
	n.freezeGuard(d)
	n.w.logf("%s other guards get no CPU time either", n.name)
	n.guardsDelayedUntil = n.w.clock.Now.Add(d)
}

func (n *node) areGuardsDelayed() bool { return n.w.clock.Now.Before(n.guardsDelayedUntil) }

// inMaintenance reports whether the node's agent is in maintenance mode, or was a moment ago, so
// that actions from then may still be in progress.
func (n *node) inMaintenance() bool {
	if n.agent == nil {
		return false
	}
	p := n.agent.machine.View().Pause
	return !p.Since.IsZero() || !p.Ended.IsZero() && n.agent.now().Sub(p.Ended) < time.Second
}

// isArmedAfterMaintenance reports whether the guard has its order from after the agent saw the mode
// end, or reach its end time. It may have to fire at once, if the authority has run out meanwhile.
func (g *guard) isArmedAfterMaintenance() bool {
	v := g.n.agent.machine.View()
	if end := v.Settings.PausedUntil; !end.IsZero() && !v.Fence.Order.At.Before(end) {
		return true
	}
	return g.owner == g.n.agent && v.Pause.Since.IsZero() && !v.Fence.Order.At.Before(v.Pause.Ended)
}

// couldNotBeDismissed reports whether the agent had no chance to dismiss this guard in maintenance
// mode: it was frozen, carries out an order, or is a new one that has not taken the leader key
// over. Nor does it dismiss a guard that has not acknowledged its orders. The guard then still acts
// (C18).
func (g *guard) couldNotBeDismissed() bool {
	n := g.n
	v := n.agent.machine.View()
	if v.Order != nil || !v.Fence.Armed && v.Fence.Failures > 0 {
		return true
	}
	if g.owner != n.agent {
		return v.Lease.State != ha.LeaseHeld || n.agent.now().Sub(v.Lease.Since) < time.Second || n.wasJustFrozen()
	}
	return n.wasJustFrozen()
}

func (n *node) wasJustFrozen() bool { return n.w.clock.Now.Sub(n.pausedUntil) < time.Second }
