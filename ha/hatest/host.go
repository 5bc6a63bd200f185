package hatest

import (
	"errors"
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/postgres"
)

// A node is the machine of its server ([pgmodel.Host]).

func (n *node) Name() string                                    { return n.name }
func (n *node) Now() time.Time                                  { return n.w.clock.Now }
func (n *node) Frozen() bool                                    { return n.frozen }
func (n *node) Between(least, most time.Duration) time.Duration { return n.w.randDuration(least, most) }

// Reaches reports whether messages get to another node and back.
func (n *node) Reaches(name string) bool {
	return !n.cut[name] && (name == sourceHost || !n.w.node(name).cut[n.name])
}

// Later runs the server's action f after d. If the host is frozen then, f runs when it resumes.
func (n *node) Later(d time.Duration, f func()) {
	n.w.clock.After(d, func() {
		if n.frozen {
			n.afterThaw = append(n.afterThaw, f)
			return
		}
		f()
	})
}

// Ended tells the agent and the guards that a postmaster has ended.
func (n *node) Ended(pid int) {
	if a := n.agent; a != nil {
		exit := postgres.Exit{Postmaster: postgres.Postmaster{PID: pid, Start: uint64(pid)}}
		exit.Outside = pid == n.manuallyStoppedPID
		n.w.clock.After(time.Millisecond, func() { a.deliver(ha.Exited{Exit: exit}) })
	}
	for _, g := range n.guards {
		if g.target == pid && !g.dead {
			g.targetDied()
		}
	}
}

// Promoted is called by the server after its promotion.
func (n *node) Promoted() { n.w.onPromoted(n) }

// taskCaller is the agent's side of a task ([pgmodel.Caller]). Its events are dropped if the agent
// dies meanwhile.
type taskCaller struct {
	a  *agent
	id uint64 // of the request
}

// runTask begins a task on the agent's server.
func (a *agent) runTask(r ha.Request, t postgres.Task) {
	if t.Kind == postgres.TaskStart {
		// Once open as a standby, it stays open at the next start.
		wasOpened := a.n.startedAlone && a.n.server.Observe().Standby && !a.n.server.Observe().Held
		a.n.startedAlone = wasOpened || len(a.machine.View().Store.Cluster.Members) <= 1
	}
	t.By = a.toWorldTime(t.By)
	if a.taskID != 0 {
		a.n.w.violate("%s begins the task %s while another one runs", a.n.name, t.Kind)
	}
	a.taskID, a.maySkipArchive = r.ID, t.SkipArchiveAfter > 0 || t.HasAllWAL
	a.job = a.n.server.Run(taskCaller{a, r.ID}, t)
}

func (c taskCaller) At(t time.Time, f func()) { c.a.at(t, f) }

// Guard lets the agent's guard take a server that may write.
func (c taskCaller) Guard(pid int) bool {
	return c.a.n.w.opts.NoFence || c.a.n.isPatroni || c.a.fence.guard.attach(pid)
}

// MayLeaveUnarchived reports whether the task may lose WAL that is not archived (C16).
func (c taskCaller) MayLeaveUnarchived() bool {
	v := c.a.machine.View()
	isReinit := v.Task != nil && v.Task.Why == ha.WhyReinitialize
	lacksSource := v.Settings.StandbyCluster && v.Rejoin.Lineage == nil && v.Rejoin.Problem != ""
	return (isReinit || lacksSource || !v.Pause.Since.IsZero()) && c.a.n.w.exempt(exemptUnarchived)
}

func (c taskCaller) Reached(p postgres.Phase) {
	c.a.n.w.clock.After(100*time.Microsecond, func() { c.a.deliver(ha.TaskPhase{ID: c.id, Phase: p}) })
}

func (c taskCaller) Done(o postgres.Outcome, err error) {
	if c.a.taskID == c.id {
		c.a.taskID = 0
		if t := c.a.machine.View().Task; t != nil && t.Task.Kind == postgres.TaskClone {
			c.a.n.cloneEndedAt = c.a.n.w.clock.Now
		}
	}
	e := ha.TaskDone{ID: c.id, Outcome: o}
	if err != nil {
		e.Fault = &ha.Fault{Kind: ha.FaultOther, Text: err.Error()}
		switch {
		case errors.Is(err, postgres.ErrRefused):
			e.Fault.Kind = ha.FaultRefused
		case errors.Is(err, postgres.ErrWALGone):
			e.Fault.Kind = ha.FaultWALGone
		}
	}
	w := c.a.n.w
	w.clock.After(time.Millisecond, func() { c.a.deliver(e) })
	// Deliver the event twice. An agent that trusts the duplicate takes it for the end of another
	// task.
	if w.hasProfile(Freezes) && w.rng.IntN(6) == 0 {
		w.clock.After(w.randDuration(2*time.Millisecond, 3*time.Second), func() { c.a.deliver(e) })
	}
}
