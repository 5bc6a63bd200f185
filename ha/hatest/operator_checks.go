package hatest

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/postgres"
)

// checkOperatorIntent checks that an action respects the pauses, tags and schedules that operators
// have set. It skips embedders' stories, whose rules may decide otherwise.
func (w *World) checkOperatorIntent(a *agent, action ha.Action) {
	hasOwnRules := w.opts.Rules != nil || w.opts.Profile == scripted
	if hasOwnRules && w.opts.Profile != lasting && !w.hasProfile(Operators) && !w.isSynchronous() &&
		!w.hasProfile(Combined) && !w.hasProfile(StandbyCluster) {
		return
	}
	n, v := a.n, a.machine.View()
	switch x := action.(type) {
	case ha.AcquireKey:
		if _, standby := n.server.StandbySince(); standby && x.Request.Takeover == nil && v.Settings.Tags.NoFailover {
			w.violate("%s asks for the leader key, and is tagged nofailover", n.name)
		}
	case ha.RunTask:
		w.checkPauseRespected(a, x)
		w.checkSchedule(a, x)
		w.checkCandidateAnswered(a, x)
		w.checkStaysStandby(a, x.Task)
		switch {
		case x.Task.Kind == postgres.TaskStart && x.Task.Upstream == nil:
			w.recordUnreplicatedRow(n)
		case x.Task.Kind == postgres.TaskStart || x.Task.Kind == postgres.TaskFollow:
			n.unreplicatedRow, n.recoveredBy = nil, nil // it follows another leader
		case x.Task.Kind == postgres.TaskRecover:
			n.recoveredBy = a
		case x.Task.Kind == postgres.TaskOpen:
			n.wasOpenedAlone = w.mayBeClosedForConsumers(a)
		case x.Why == ha.WhyReinitialize && v.Lease.State == ha.LeaseHeld:
			w.violate("%s throws its data away while it leads", n.name)
		}
	}
}

// checkPauseRespected checks that an agent touches no paused server, unless an operator asked for
// it.
func (w *World) checkPauseRespected(a *agent, t ha.RunTask) {
	v := a.machine.View()
	changesServer := slices.Contains([]postgres.TaskKind{
		postgres.TaskStart, postgres.TaskPromote, postgres.TaskRewind,
		postgres.TaskClone, postgres.TaskWipe, postgres.TaskRecover,
	}, t.Task.Kind)
	stops := t.Task.Kind == postgres.TaskStop && t.Why != ha.WhyCrash
	// A hand-over or a bootstrap that was under way is completed or undone (safety 9.1).
	isAskedFor := v.Order != nil || a.hadOrder || v.Handover != nil || t.Why == ha.WhyFound
	switch {
	case (changesServer || stops) && !v.Pause.Since.IsZero():
		if !(isAskedFor || v.Store.Cluster.Failover != nil) || !w.exempt(exemptWorkInMaintenance) {
			w.violate("%s runs the task %s in maintenance mode", a.n.name, t.Task.Kind)
		}
	case changesServer && slices.Contains(v.Settings.PausedMembers, a.n.memberName) && v.Lease.State == ha.LeaseNone:
		if !isAskedFor || !w.exempt(exemptWorkInMaintenance) {
			w.violate("%s is paused, and runs the task %s", a.n.name, t.Task.Kind)
		}
	}
}

// checkSchedule checks that scheduled restarts and switchovers do not begin early.
func (w *World) checkSchedule(a *agent, t ha.RunTask) {
	switch v := a.machine.View(); {
	case t.Why == ha.WhyRestart && a.hasUnansweredDueRestart():
	case t.Why == ha.WhyRestart && v.Order.Command == 0 && a.restartAt.IsZero():
		w.violate("%s restarts its server, and no restart is scheduled", a.n.name)
	case t.Why == ha.WhyRestart && v.Order.Command == 0 && a.now().Before(a.restartAt) && v.Scheduled == nil:
		w.violate("%s restarts its server %s too early", a.n.name, a.restartAt.Sub(a.now()))
	case t.Why == ha.WhySwitchover && v.Handover != nil:
		c, err := w.cluster()
		f := c.Failover
		isScheduled := err == nil && f != nil && f.Version == v.Handover.Request && f.ScheduledAt != nil
		if isScheduled && a.now().Before(*f.ScheduledAt) {
			w.violate("%s switches over %s too early", a.n.name, f.ScheduledAt.Sub(a.now()))
		}
	}
}

// checkCandidateAnswered checks that a healthy primary is stopped for a switchover only if a
// standby has just answered (C14). The checkpoint before it may have taken minutes.
func (w *World) checkCandidateAnswered(a *agent, t ha.RunTask) {
	if t.Why != ha.WhySwitchover || t.Task.Kind != postgres.TaskStop || t.Ailment != "" || !a.n.server.Writable() {
		return
	}
	for _, p := range a.polls {
		if p.answer.InRecovery && w.clock.Now.Sub(laterOf(p.at, a.n.pausedUntil)) < 10*time.Second {
			return
		}
	}
	w.violate("%s stops its server for a switchover, and no standby has answered lately", a.n.name)
}

// hasUnansweredDueRestart reports whether a scheduled restart is due before the agent has replied.
func (a *agent) hasUnansweredDueRestart() bool {
	for _, c := range a.pendingCommands {
		if r, ok := c.(ha.Restart); ok && !r.At.IsZero() && !a.now().Before(r.At) {
			return true
		}
	}
	return false
}

// checkCommandDone checks a command that an agent has reported as done. pid is that of the
// postmaster when the command was given.
func (w *World) checkCommandDone(a *agent, c ha.Command, pid int) {
	switch c := c.(type) {
	case ha.CancelRestart:
		if a.machine.View().Order == nil { // else an earlier one may be under way
			a.restartAt = time.Time{}
		}
	case ha.Restart:
		if o := a.machine.View().Order; !c.At.IsZero() && o != nil && o.Command == 0 && !a.restartAt.IsZero() {
			return // the one before is under way, and is judged by its own time
		}
		if !c.At.IsZero() {
			a.restartAt = c.At
		} else if pid != 0 && a.n.server.PID() == pid && w.hasProfile(Operators) {
			w.violate("%s reports a restart as done, and its postmaster is still %d", a.n.name, pid)
		}
	}
}
