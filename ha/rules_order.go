package ha

import (
	"time"

	"github.com/tanist-ha/tanist/internal/isotime"
	"github.com/tanist-ha/tanist/postgres"
)

// orderRules carry out what operators ask of this server: a restart, now or later, or a reinitialization.
var orderRules = []Rule{
	{"order.failed", orderFailed},
	{"order.slow", orderSlow},
	{"order.begun", orderBegun},
	{"order.done", orderDone},
	{"order.refuse", orderRefuse},
	{"order.schedule", orderSchedule},
	{"order.forget", orderForget},
	{"order.due", orderDue},
	{"order.restart", orderRestart},
	{"order.stop", orderStop},
	{"order.make-room", orderMakeRoom},
	{"order.reinitialize", orderReinitialize},
	{"order.wipe", orderWipe},
}

func ordered(_ time.Time, v *View) (bool, string) {
	return v.Order != nil || v.Scheduled != nil || v.wanted() != nil, "no restart or reinitialization is requested"
}

// orderFailed cancels a request if the server did not stop or start, or its data directory could not be emptied.
func orderFailed(now time.Time, v *View) Verdict {
	o, why := v.Order, ""
	if o == nil {
		return pass("no operator request is in progress")
	}
	for _, kind := range []postgres.TaskKind{postgres.TaskStop, postgres.TaskWipe} {
		if l := v.last(kind); l != nil && l.Fault != nil && l.At.After(o.Since) {
			why = l.Fault.Text
		}
	}
	if v.Local.StartFailures > 0 && v.Local.StartFailed.After(o.Since) {
		why = v.Local.StartProblem
	}
	if why == "" {
		return pass("nothing has gone wrong")
	}
	return act(string(o.What)+" failed: "+why, append(v.replies(string(o.What)+" failed: "+why), SetOrder{})...)
}

// orderSlow answers a client that waits for a restart that takes longer than its timeout. The restart continues.
func orderSlow(now time.Time, v *View) Verdict {
	t := v.Task
	switch {
	case t == nil || t.Task.Kind != postgres.TaskStart || !v.doing(OrderRestart) || v.before(now, t.Since.Add(v.startLimit())):
		return pass("no restart takes too long")
	case len(v.replies("")) == 0:
		return pass("nobody waits for it any more")
	}
	return act("postgres is still starting", v.replies("postgres is still starting")...)
}

// orderBegun answers a request to reinitialize once the work is under way, or the first copy has
// failed at its start. The order goes on in both cases.
func orderBegun(now time.Time, v *View) Verdict {
	if !v.doing(OrderReinitialize) || len(v.replies("")) == 0 {
		return pass("nobody waits for a reinitialization to begin")
	}
	l, began := v.last(postgres.TaskClone), v.reinitializeBegan()
	switch {
	case l != nil && l.At.After(v.Order.Since) && l.Fault != nil:
		why := "the copy failed, and will be tried again: " + l.Fault.Text
		return act(why, v.replies(why)...)
	case began.IsZero() || v.before(now, began.Add(beginMoment)):
		return pass("the reinitialization may still fail to begin")
	}
	return act("the reinitialization has begun", v.replies("")...)
}

// orderDone completes a request when the server accepts connections again. A reinitialized member or a former leader must also stream,
// unless it is delayed on purpose.
func orderDone(now time.Time, v *View) Verdict {
	o, pm := v.Order, v.Local.Obs.Postmaster
	switch {
	case o == nil:
		return pass("no operator request is in progress")
	case v.Task != nil || v.Local.Stale || pm == nil || v.Local.Obs.SQL == nil:
		return pass("the server does not accept connections yet")
	case *pm == o.Before:
		return pass("the server was not stopped yet")
	case v.holds() && !v.primary() && !v.leadsStandbys():
		return pass("the server is about to be a primary again")
	case v.vacant() && v.standby() && !v.Pause.Since.IsZero() && v.Vacancy.LastName == v.Self.Name && !v.Vacancy.Unseen:
		return pass("this server was the last leader, and will lead again")
	case v.vacant() && v.standby() && o.What == OrderTransition && v.before(now, o.Since.Add(v.longestTTL(now))):
		return pass("there is no leader yet")
	case o.What != OrderRestart && v.standby() && !v.Local.NotStreaming.IsZero() && !v.Settings.Tags.NoStream && !v.archiveOnly() &&
		!v.delayed():
		return pass("the server does not stream yet")
	}
	return act("done: "+string(o.What), append(v.replies(""), SetOrder{})...)
}

// orderRefuse refuses a request that cannot be carried out, and says why.
func orderRefuse(now time.Time, v *View) Verdict {
	c := v.wanted()
	if c == nil {
		return pass("there is no new request")
	}
	why := ""
	switch a := c.Command.(type) {
	case Restart:
		why = v.noRestart(now, a)
	case Reinitialize:
		why = v.noReinitialize(a)
	case CancelRestart:
		if v.Scheduled == nil {
			why = "no restart is scheduled"
		}
	}
	if why == "" {
		return pass("the request can be carried out")
	}
	return act("refused: "+why, Reply{Command: c.ID, Refused: why})
}

// orderSchedule schedules a restart, or cancels the scheduled one.
func orderSchedule(now time.Time, v *View) Verdict {
	c := v.wanted()
	if c == nil {
		return pass("there is no new request")
	}
	switch a := c.Command.(type) {
	case CancelRestart:
		return act("the scheduled restart is withdrawn", ScheduleRestart{}, Reply{Command: c.ID})
	case Restart:
		if !a.At.IsZero() {
			s := &ScheduledRestart{Restart: a, Postmaster: *v.Local.Obs.Postmaster}
			if sql := v.Local.Obs.SQL; sql != nil {
				s.Started = sql.StartedAt
			}
			return act("a restart is scheduled for "+isotime.Seconds(a.At), ScheduleRestart{s}, Reply{Command: c.ID})
		}
	}
	return pass("the restart is due now")
}

// orderForget drops a scheduled restart if the server was already restarted, its time has passed, or its conditions are not met when it is
// due.
func orderForget(now time.Time, v *View) Verdict {
	s, pm := v.Scheduled, v.Local.Obs.Postmaster
	switch {
	case s == nil:
		return pass("no restart is scheduled")
	case pm != nil && *pm != s.Postmaster:
		return act("dropping the scheduled restart: the server was already restarted", ScheduleRestart{})
	case v.before(now, s.At):
		return pass("the restart is not due yet")
	case !v.before(now, s.At.Add(v.Settings.LoopWait*3/2)):
		return act("the time of the scheduled restart has passed", ScheduleRestart{})
	case !v.meets(s.If):
		return act("the conditions of the scheduled restart are not met", ScheduleRestart{})
	}
	return pass("the restart is due now")
}

// orderDue restarts the server when the time of its scheduled restart has come.
func orderDue(now time.Time, v *View) Verdict {
	s := v.Scheduled
	switch {
	case s == nil || v.before(now, s.At):
		return pass("no restart is due")
	case v.noRestart(now, Restart{}) != "":
		return pass("not now: " + v.noRestart(now, Restart{}))
	}
	d := v.restart(now, Order{Timeout: s.Timeout}, "the scheduled restart is due")
	d.Do = append(d.Do, ScheduleRestart{})
	return d
}

// orderRestart restarts the server. A leader keeps its key: a restart is too short to need another leader.
func orderRestart(now time.Time, v *View) Verdict {
	c := v.wanted()
	if c == nil {
		return pass("there is no new request")
	}
	a, ok := c.Command.(Restart)
	if !ok {
		return pass("no restart is requested")
	}
	return v.restart(now, Order{Command: c.ID, Timeout: a.Timeout}, "a restart is requested")
}

// restart takes the order. What is down is started by the rules for that.
func (v *View) restart(now time.Time, o Order, why string) Verdict {
	o.What, o.Since = OrderRestart, now
	if !v.running() {
		return act(why+": starting the server", SetOrder{&o})
	}
	o.Before = *v.Local.Obs.Postmaster
	return act(why, SetOrder{&o})
}

// orderStop stops the server that is to be restarted. A synchronous standby is first removed from the synchronous set.
func orderStop(now time.Time, v *View) Verdict {
	if pm := v.Local.Obs.Postmaster; !v.doing(OrderRestart) || pm == nil || *pm != v.Order.Before || v.Task != nil {
		return pass("no server needs to stop for a restart")
	}
	if until, yes := v.stepsDown(now); yes {
		return wait("a restart is requested: waiting until the leader no longer needs this synchronous standby").until(until)
	}
	return act("stopping the server to restart it",
		RunTask{Task: v.orderly(now, postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopFast, Checkpoint: true}), Why: WhyRestart})
}

// orderMakeRoom cancels a task that blocks a forced reinitialization.
func orderMakeRoom(now time.Time, v *View) Verdict {
	c, t := v.wanted(), v.Task
	if c == nil || t == nil {
		return pass("no task blocks the request")
	}
	if _, ok := c.Command.(Reinitialize); !ok {
		return pass("no reinitialization is requested")
	}
	if t.Cancelled == "" && t.Task.Kind != postgres.TaskStop {
		return act("a forced reinitialization is requested", CancelTask{Task: t.ID, Cause: "a new copy is asked for"})
	}
	return wait("a reinitialization is requested: %s has to end first", t.Task.Kind)
}

// orderReinitialize accepts a request to reinitialize.
func orderReinitialize(now time.Time, v *View) Verdict {
	c := v.wanted()
	if c == nil {
		return pass("there is no new request")
	}
	a, ok := c.Command.(Reinitialize)
	if !ok {
		return pass("no reinitialization is requested")
	}
	if asking, why := v.leaderAnswers(now, c.At); asking.matched {
		return asking
	} else if why != "" {
		return act("refused: "+why, Reply{Command: c.ID, Refused: why})
	}
	o := &Order{What: OrderReinitialize, Since: now, Command: c.ID, FromLeader: a.FromLeader}
	if v.running() {
		o.Before = *v.Local.Obs.Postmaster
	}
	return act("a reinitialization is requested",
		append(v.replies("a new copy was asked for meanwhile"), SetOrder{o})...)
}

// orderWipe stops the server at once, as its data is discarded, and empties the data directory for a reinitialization, if there still is a
// leader to copy from.
func orderWipe(now time.Time, v *View) Verdict {
	l := v.last(postgres.TaskWipe)
	until, serves := v.stepsDown(now)
	switch {
	case !v.doing(OrderReinitialize) || v.Task != nil:
		return pass("no reinitialization is due")
	case l != nil && l.At.After(v.Order.Since) || v.noData():
		return pass("the data directory was emptied")
	case !feeds(v.leaderMember()):
		return v.keepData(now, "the leader has gone")
	case serves:
		return wait("a reinitialization is requested: waiting until the leader no longer needs this synchronous standby").until(until)
	}
	switch asking, why := v.leaderAnswers(now, v.Order.Since); {
	case asking.matched:
		return asking
	case why != "":
		return v.keepData(now, why)
	case v.running():
		return act("stopping the server to reinitialize it", RunTask{Task: postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopImmediate}, Why: WhyReinitialize})
	}
	return act("emptying the data directory to reinitialize it", RunTask{Task: postgres.Task{Kind: postgres.TaskWipe, Lineage: v.lacking()}, Why: WhyReinitialize})
}

// lacking is the leader's log, if ours may hold what that lacks; nil: it has all of ours, or was not asked. What a standby has streamed
// since is not lacking.
func (v *View) lacking() *postgres.Lineage {
	if v.verdict().Divergence == postgres.DivergenceNone {
		return nil
	}
	return v.Rejoin.Lineage
}

// keepData gives a new copy up before anything is lost. A server that was stopped for it comes back.
func (v *View) keepData(now time.Time, why string) Verdict {
	why += ": keeping the data directory"
	if v.running() {
		return act(why, append(v.replies(why), SetOrder{})...)
	}
	return act(why, append(v.replies(why), SetOrder{&Order{What: OrderRestart, Since: now}})...)
}
