package hatest

import (
	"time"

	"github.com/tanist-ha/tanist/ha"
)

// fence is the agent's side of its guards.
type fence struct {
	a            *agent
	guard        *guard               // the guard that got the last order; nil if none
	spareReadyAt time.Time            // when an idle guard is ready to be armed
	answer       func(problem string) // ends the last order, unless it has ended
}

// arm sends an order to the guard, or to a new one if the current one is gone, and delivers the
// result. A silent guard is replaced, unless the others get no CPU time either. If an earlier
// agent's guard watches the same postmaster, its deadlines are read, and it is dismissed once the
// new guard has acknowledged.
func (f *fence) arm(r ha.Request, o ha.FenceOrder) {
	w := f.a.n.w
	answered := false
	answer := func(problem string) {
		if answered {
			return
		}
		answered = true
		e := ha.FenceArmed{ID: r.ID, Order: o}
		if problem != "" {
			e.Fault = &ha.Fault{Kind: ha.FaultOther, Text: problem}
		}
		f.a.deliver(e)
	}
	if w.opts.NoFence {
		w.clock.After(time.Millisecond, func() { answer("") })
		return
	}
	if n := f.a.n; n.guardStartFailures > 0 && !n.server.Writable() && (f.guard == nil || !f.guard.armed) {
		n.guardStartFailures--
		w.clock.After(time.Millisecond, func() { answer("the guard cannot be started") })
		return
	}
	pid := 0
	if o.Postmaster != nil {
		pid = o.Postmaster.PID
	}
	order, delay := f.mergeOldGuards(pid, f.a.orderInWorldTime(o))
	if f.guard == nil || f.guard.dead || f.guard.fired {
		delay += f.replaceGuard()
	}
	f.answer = answer
	f.sendOrder(f.guard, delay, pid, order, answer)
	first := f.guard
	f.a.at(w.clock.Now.Add(min(guardPatience, r.Deadline.Sub(w.clock.Now)/2)), func() {
		if !answered && f.guard == first && !f.a.n.areGuardsDelayed() {
			f.sendOrder(f.guard, f.replaceGuard(), pid, order, answer)
		}
	})
	f.a.at(r.Deadline, func() { answer("no acknowledgement") })
}

// mergeOldGuards reads the deadlines of earlier agents' guards. The later deadline wins. A frozen
// guard costs the handshake timeout.
func (f *fence) mergeOldGuards(pid int, o ha.FenceOrder) (order ha.FenceOrder, delay time.Duration) {
	delay = f.a.n.w.randDuration(100*time.Microsecond, 2*time.Millisecond)
	for _, old := range f.a.n.guards {
		switch {
		case old.owner == f.a || old.dead || !old.armed || pid == 0 || old.target != pid:
		case old.isFrozen():
			delay += handshakeTimeout
		case old.order.Kill.After(o.Kill):
			o.Fast, o.Quit, o.Kill = old.order.Fast, old.order.Quit, old.order.Kill
		}
	}
	return o, delay
}

// replaceGuard switches to a new guard, and returns the time until that is ready.
func (f *fence) replaceGuard() time.Duration {
	w := f.a.n.w
	f.guard = f.a.n.newGuard(f.a)
	ready := max(0, f.spareReadyAt.Sub(w.clock.Now))
	f.spareReadyAt = w.clock.Now.Add(ready + w.randDuration(5*time.Millisecond, 60*time.Millisecond))
	return ready
}

// sendOrder puts the order into the channel of g, after a delay.
func (f *fence) sendOrder(g *guard, delay time.Duration, pid int, order ha.FenceOrder, answer func(problem string)) {
	w := f.a.n.w
	w.clock.After(delay, func() {
		if !f.a.alive() || g.dead {
			answer("the guard is gone")
			return
		}
		if order.Kill.After(g.newestKill) || g.newestPID != pid {
			// A later T_kill may come with an earlier T_fast.
			g.newestFast, g.newestKill, g.newestPID = order.Fast, order.Kill, pid
		}
		if then := f.a.afterArm; then != nil && g.isFrozen() {
			f.a.afterArm = nil
			w.clock.After(0, then)
		}
		g.send(func() {
			problem := g.arm(pid, order)
			if problem == "" && f.guard == g {
				f.dismissOthers(g, pid)
			}
			w.clock.After(w.randDuration(50*time.Microsecond, time.Millisecond), func() { answer(problem) })
		})
	})
}

// at runs f at t if the agent is alive then. If it is frozen, f runs when it resumes.
func (a *agent) at(t time.Time, f func()) {
	a.n.w.clock.At(t, func() {
		switch now := a.n.w.clock.Now; {
		case !a.alive():
		case now.Before(a.n.pausedUntil):
			a.at(a.n.pausedUntil.Add(time.Microsecond), f)
		default:
			f()
		}
	})
}

// dismissOthers ends the guards that g has replaced, now that g is armed.
func (f *fence) dismissOthers(g *guard, pid int) {
	for _, old := range f.a.n.guards {
		if old != g && !old.dead && (old.owner == f.a || (old.armed && old.target == pid)) {
			old.dead = true
		}
	}
	f.a.n.isUnguarded = false
}

// disarm disarms the guard, and delivers the result.
func (f *fence) disarm(r ha.Request) {
	w, g, isPaused := f.a.n.w, f.guard, f.a.n.inMaintenance()
	answered := false
	answer := func(done bool) {
		if answered {
			return
		}
		answered = true
		e := ha.FenceDisarmed{ID: r.ID}
		if !done {
			e.Fault = &ha.Fault{Kind: ha.FaultOther, Text: "the server lives"}
		}
		f.a.deliver(e)
	}
	w.clock.After(time.Millisecond, func() {
		if g == nil || g.dead || w.opts.NoFence {
			answer(true)
			return
		}
		g.send(func() { answer(g.disarm(r.Action.(ha.DisarmFence).Running, isPaused)) })
	})
	f.a.at(r.Deadline, func() {
		if !answered && g != nil {
			// Kill the guard. There is nothing to guard, and the next task sweeps.
			g.dead = true
			answer(true)
		}
	})
}
