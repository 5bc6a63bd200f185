package hatest

import (
	"errors"
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/postgres"
)

// A node is the machine of its server ([pgmodel.Host]).

func (n *node) Name() string                                    { return n.name }
func (n *node) Now() time.Time                                  { return n.w.eng.Now }
func (n *node) Frozen() bool                                    { return n.frozen }
func (n *node) Between(least, most time.Duration) time.Duration { return n.w.bounded(least, most) }

// Reaches reports whether messages get to another node and back.
func (n *node) Reaches(name string) bool {
	return !n.cut[name] && (name == sourceHost || !n.w.node(name).cut[n.name])
}

// Later lets f, which the server does, happen in d, or when the host goes on if it is frozen then.
func (n *node) Later(d time.Duration, f func()) {
	n.w.eng.After(d, func() {
		if n.frozen {
			n.thawed = append(n.thawed, f)
			return
		}
		f()
	})
}

// Ended tells the agent and the guards that a postmaster has ended.
func (n *node) Ended(pid int) {
	if a := n.agent; a != nil {
		exit := postgres.Exit{Postmaster: postgres.Postmaster{PID: pid, Start: uint64(pid)}}
		exit.Outside = pid == n.stoppedByHand
		n.w.eng.After(time.Millisecond, func() { a.deliver(ha.Exited{Exit: exit}) })
	}
	for _, g := range n.guards {
		if g.target == pid && !g.dead {
			g.targetDied()
		}
	}
}

// Promoted is told by the server.
func (n *node) Promoted() { n.w.promoted(n) }

// call is a task that an agent has asked for ([pgmodel.Caller]). Its events reach nobody if the
// agent dies meanwhile.
type call struct {
	a  *agent
	id uint64 // of the request
}

// run begins a task on the agent's server.
func (a *agent) run(r ha.Request, t postgres.Task) {
	t.By = a.machineTime(t.By)
	a.task = r.ID
	a.job = a.n.server.Run(call{a, r.ID}, t)
}

func (c call) At(t time.Time, f func()) { c.a.at(t, f) }

// Guard lets the agent's guard take a server that may write.
func (c call) Guard(pid int) bool {
	return c.a.n.w.opts.NoFence || c.a.n.patroni || c.a.fence.guard.attach(pid)
}

func (c call) Reached(p postgres.Phase) {
	c.a.n.w.eng.After(100*time.Microsecond, func() { c.a.deliver(ha.TaskPhase{ID: c.id, Phase: p}) })
}

func (c call) Done(o postgres.Outcome, err error) {
	if c.a.task == c.id {
		c.a.task = 0
	}
	e := ha.TaskDone{ID: c.id, Outcome: o}
	if err != nil {
		e.Fault = &ha.Fault{Kind: ha.FaultOther, Text: err.Error()}
		if errors.Is(err, postgres.ErrRefused) {
			e.Fault.Kind = ha.FaultRefused
		}
	}
	w := c.a.n.w
	w.eng.After(time.Millisecond, func() { c.a.deliver(e) })
	// told twice: whoever believes the second takes it for the end of another task
	if w.plays(Freezes) && w.rng.IntN(6) == 0 {
		w.eng.After(w.bounded(2*time.Millisecond, 3*time.Second), func() { c.a.deliver(e) })
	}
}
