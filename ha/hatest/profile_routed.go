package hatest

import (
	"fmt"
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/postgres"
)

// routed is the profile in which routers hold up planned stops of the primary, and faults strike
// while they do. No other profile has routers.
const routed Profile = "routed"

// routedConfig includes a drain that outlasts the authority of a leader without a store.
func routedConfig(seed uint64) string {
	configs := []string{
		`"ttl":30,"loop_wait":10,"retry_timeout":10,"tanist":{"drain_timeout":2}`,
		`"ttl":5,"loop_wait":1,"retry_timeout":2,"tanist":{"drain_timeout":8}`,
		`"ttl":20,"loop_wait":3,"retry_timeout":5,"synchronous_mode":"on","tanist":{"drain_timeout":2}`,
	}
	return "{" + configs[seed%uint64(len(configs))] + "}"
}

// agentRoutes are the routers of one run of an agent.
type agentRoutes struct {
	count int // of those that have seen the primary, and have not acknowledged
	// task is the stop that waits for them, since when, and next is how it goes on. next is nil if
	// none waits.
	task  uint64
	since time.Time
	next  func()
}

// routedFault mostly plans a stop. It returns the time until the next fault.
func (w *World) routedFault(n *node) time.Duration {
	switch leader := w.writableNode(); {
	case w.rng.IntN(4) == 0:
		w.ordinaryFault(n)
	case w.rng.IntN(3) == 0 && leader != nil:
		w.sendCommand(leader, ha.Restart{})
	default:
		w.plannedFault(n)
	}
	return w.randDuration(3*time.Second, 30*time.Second)
}

// playRouters runs after each step of an agent. Routers come to an idle leader, and leave a server
// that is down. A drain must not outlast its timeout.
func (w *World) playRouters(a *agent) {
	if w.opts.Profile != routed {
		return
	}
	r, v := &a.routes, a.machine.View()
	switch t := v.Task; {
	case r.count == 0 && a.rule == "leader.idle":
		a.setRouters(w.rng.IntN(3))
	case r.count > 0 && a.n.server.PID() == 0:
		a.setRouters(0)
	case t == nil || t.DrainAt.IsZero() || t.Drained || t.Cancelled != "":
	case v.Routers.Count == 0:
		w.violate("%s waits for routers, and has none", a.n.name)
	case !a.lastStepAt.Before(t.DrainAt.Add(v.Settings.DrainTimeout)):
		w.violate("%s waits for routers beyond drain_timeout", a.n.name)
	}
}

// setRouters changes the number of an agent's routers.
func (a *agent) setRouters(count int) {
	if a.routes.count == count {
		return
	}
	a.routes.count = count
	e := ha.RoutersChanged{Count: count}
	for i := range count {
		e.Names = append(e.Names, fmt.Sprint("pool", i+1))
	}
	a.n.w.clock.After(100*time.Microsecond, func() { a.deliver(e) })
}

// Drain holds a stop until the agent ends the drain. Most routers acknowledge, and some never do.
func (c taskCaller) Drain(next func()) {
	a, w := c.a, c.a.n.w
	a.routes.task, a.routes.since, a.routes.next = c.id, w.clock.Now, next
	c.Reached(postgres.Phase{Name: postgres.PhaseDrain})
	for range a.routes.count {
		if w.rng.IntN(3) != 0 {
			w.clock.After(w.randDuration(time.Millisecond, time.Second), func() {
				a.setRouters(max(a.routes.count-1, 0))
			})
		}
	}
	if !w.faultsActive {
		return
	}
	switch w.rng.IntN(6) {
	case 0:
		w.cutStore(a.n, w.randDuration(time.Second, 40*time.Second))
	case 1:
		w.clock.After(w.randDuration(0, time.Second), func() {
			if w.faultsActive {
				w.ordinaryFault(a.n)
			}
		})
	}
}

// endDrain lets the stop go on, and checks that the routers had their time.
func (a *agent) endDrain(x ha.EndDrain) {
	r, w := &a.routes, a.n.w
	if r.task != x.Task || r.next == nil {
		return
	}
	v := a.machine.View()
	isEarly := w.clock.Now.Sub(r.since) < v.Settings.DrainTimeout*9/10 // the agent's clock may be fast
	if isEarly && v.Routers.Count > 0 && a.n.server.PID() != 0 {
		w.violate("%s stops its server while routers still have time", a.n.name)
	}
	next := r.next
	r.next = nil
	next()
}

// checkWhoDrains checks that planned stops of a primary wait for its routers, and no other task.
func (w *World) checkWhoDrains(a *agent, action ha.Action) {
	x, _ := action.(ha.RunTask)
	isPlanned := x.Task.Kind == postgres.TaskStop && x.Ailment == "" &&
		(x.Why == ha.WhySwitchover || x.Why == ha.WhyShutdown || x.Why == ha.WhyRestart || x.Why == ha.WhyStandby)
	switch v := a.machine.View(); {
	case x.Task.Drain && !isPlanned:
		w.violate("%s waits for routers in a %s for %s", a.n.name, x.Task.Kind, x.Why)
	case !x.Task.Drain && isPlanned && v.Routers.Count > 0 && v.Local.Obs.Postmaster != nil && a.n.server.Writable():
		w.violate("%s stops its primary for a %s, and does not tell its routers", a.n.name, x.Why)
	}
}
