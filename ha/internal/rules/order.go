package rules

import (
	"time"

	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/internal/isotime"
	"github.com/tanist-ha/tanist/postgres"
)

// orderRules carry out what operators ask of this server: a restart, now or later, or a
// reinitialization.
var orderRules = []Rule{
	{"order.failed", evenPaused, reportsFailure(orderFailed)},
	{"order.slow", evenPaused, orderSlow},
	{"order.begun", evenPaused, orderBegun},
	{"order.done", evenPaused, orderDone},
	{"order.refuse", evenPaused, orderRefuse},
	{"order.schedule", evenPaused, orderSchedule},
	{"order.forget", evenPaused, orderForget},
	{"order.due", unlessPaused, orderDue},
	{"order.restart", evenPaused, orderRestart},
	{"order.stop", evenPaused, orderStop},
	{"order.make-room", evenPaused, orderMakeRoom},
	{"order.reinitialize", evenPaused, orderReinitialize},
	{"order.wipe", evenPaused, orderWipe},
}

func orderApplies(_ time.Time, v *state.View) (bool, string) {
	requested := v.Order != nil || v.Scheduled != nil || nextOrderCommand(v) != nil
	return requested, "no restart or reinitialization is requested"
}

// orderFailed cancels a request if the server did not stop or start, or its data directory could
// not be emptied. A server that was stopped for a clone that cannot be made is started again. A
// standby that is elected leader before its restart is not restarted.
func orderFailed(now time.Time, v *state.View) Verdict {
	o, why := v.Order, ""
	if o == nil {
		return pass("no operator request is in progress")
	}
	for _, kind := range []postgres.TaskKind{postgres.TaskStop, postgres.TaskWipe} {
		if l := v.LastResult(kind); l != nil && l.Fault != nil && l.At.After(o.Since) {
			why = l.Fault.Text
		}
	}
	if v.Local.StartFailures > 0 && v.Local.StartFailed.After(o.Since) {
		why = v.Local.StartProblem
	}
	if pm := v.Local.Obs.Postmaster; o.What == state.OrderRestart && pm != nil && *pm == o.Before &&
		v.HoldsKey() && v.IsStandby() && v.Lease.Since.After(o.Since) && v.Task == nil {
		why = "this member was elected meanwhile, and its server was not restarted"
	}
	if why == "" {
		return pass("nothing has gone wrong")
	}
	var next state.SetOrder
	if l := v.LastResult(postgres.TaskWipe); l != nil && l.Internal.KeptData && l.At.After(o.Since) &&
		o.Before.PID != 0 {
		next.Order = &state.Order{What: state.OrderRestart, Since: now} // also in maintenance mode
	}
	why = string(o.What) + " failed: " + why
	return act(why, append(orderReplies(v, why), next)...)
}

// orderSlow replies to a client that is waiting for a restart, when the restart exceeds its
// timeout. The restart continues.
func orderSlow(now time.Time, v *state.View) Verdict {
	t := v.Task
	switch {
	case t == nil || t.Task.Kind != postgres.TaskStart || !hasOrder(v, state.OrderRestart),
		v.Before(now, t.Since.Add(primaryStartTimeout(v))):
		return pass("no restart has exceeded its timeout")
	case len(orderReplies(v, "")) == 0:
		return pass("no client is waiting for the restart any more")
	}
	return act("postgres is still starting", orderReplies(v, "postgres is still starting")...)
}

// orderBegun replies to a reinitialization request once the work is under way, or the first clone
// has failed right at its start. The reinitialization continues in both cases.
func orderBegun(now time.Time, v *state.View) Verdict {
	if !hasOrder(v, state.OrderReinitialize) || len(orderReplies(v, "")) == 0 {
		return pass("no client is waiting for a reinitialization to begin")
	}
	l, began := v.LastResult(postgres.TaskClone), reinitializeBegan(v)
	switch {
	case l != nil && l.At.After(v.Order.Since) && l.Fault != nil:
		why := "the clone failed, and will be tried again: " + l.Fault.Text
		return act(why, orderReplies(v, why)...).asFailure()
	case began.IsZero() || v.Before(now, began.Add(reinitializeSettleTime)):
		return pass("the reinitialization may still fail to begin")
	}
	return act("the reinitialization has begun", orderReplies(v, "")...)
}

// orderDone completes a request when the server accepts connections again. A reinitialized member
// or a former leader must also stream, unless it is delayed on purpose, or maintenance mode has
// left it without a leader.
func orderDone(now time.Time, v *state.View) Verdict {
	o, pm := v.Order, v.Local.Obs.Postmaster
	switch {
	case o == nil:
		return pass("no operator request is in progress")
	case v.Task != nil || v.Local.Stale || pm == nil || v.Local.Obs.SQL == nil && v.Local.Obs.Unopened == nil:
		return pass("the server does not accept connections yet")
	case *pm == o.Before:
		return pass("the server was not stopped yet")
	case v.Local.Obs.SQL == nil: // that may last for hours, and must keep no other request out
		why := "postgres is still starting: " + whyNoSQL(v)
		return act(why, append(orderReplies(v, why), state.SetOrder{})...)
	case v.HoldsKey() && !v.IsPrimary() && !v.IsStandbyLeader():
		return pass("the server is about to be a primary again")
	case v.IsVacant() && v.IsStandby() && !v.Pause.Since.IsZero() &&
		v.Vacancy.LastName == v.Self.Name && !v.Vacancy.Unseen:
		return pass("this server was the last leader, and will be the leader again")
	case v.IsVacant() && v.IsStandby() && o.What == state.OrderTransition &&
		v.Before(now, o.Since.Add(v.LongestTTL(now))):
		return pass("there is no leader yet")
	case o.What != state.OrderRestart && v.IsStandby() && !v.Local.NotStreaming.IsZero() &&
		!v.Settings.Tags.NoStream && !v.FollowsArchiveOnly() && !HasApplyDelay(v) && !isSidelinedByPause(now, v):
		return pass("the server does not stream yet")
	}
	return act("done: "+string(o.What), append(orderReplies(v, ""), state.SetOrder{})...)
}

// orderRefuse refuses a request that cannot be carried out, and says why.
func orderRefuse(now time.Time, v *state.View) Verdict {
	c := nextOrderCommand(v)
	if c == nil {
		return pass("there is no new request")
	}
	why := ""
	switch a := c.Command.(type) {
	case state.Restart:
		why = restartRefusal(now, v, a)
	case state.Reinitialize:
		why = reinitializeRefusal(v, a)
	case state.CancelRestart:
		if v.Scheduled == nil {
			why = "no restart is scheduled"
		}
	}
	if why == "" {
		return pass("the request can be carried out")
	}
	return act("refused: "+why, state.Reply{Command: c.ID, Refused: why})
}

// orderSchedule schedules a restart, or cancels the scheduled one.
func orderSchedule(now time.Time, v *state.View) Verdict {
	c := nextOrderCommand(v)
	if c == nil {
		return pass("there is no new request")
	}
	switch a := c.Command.(type) {
	case state.CancelRestart:
		return act("the scheduled restart is cancelled", state.ScheduleRestart{}, state.Reply{Command: c.ID})
	case state.Restart:
		if !a.At.IsZero() {
			s := &state.ScheduledRestart{Restart: a, Postmaster: *v.Local.Obs.Postmaster}
			if sql := v.Local.Obs.SQL; sql != nil {
				s.Started = sql.StartedAt
			}
			return act("a restart is scheduled for "+isotime.Seconds(a.At),
				state.ScheduleRestart{Restart: s}, state.Reply{Command: c.ID})
		}
	}
	return pass("the restart is due now")
}

// orderForget drops a scheduled restart if the server was already restarted, its time has passed,
// or its conditions are not met when it is due.
func orderForget(now time.Time, v *state.View) Verdict {
	s, pm := v.Scheduled, v.Local.Obs.Postmaster
	switch {
	case s == nil:
		return pass("no restart is scheduled")
	case pm != nil && *pm != s.Postmaster:
		return act("dropping the scheduled restart: the server was already restarted", state.ScheduleRestart{})
	case v.Before(now, s.At):
		return pass("the restart is not due yet")
	case !v.Before(now, s.At.Add(v.Settings.LoopWait*3/2)):
		return act("the time of the scheduled restart has passed", state.ScheduleRestart{})
	case !meetsRestartConditions(v, s.If):
		return act("the conditions of the scheduled restart are not met", state.ScheduleRestart{})
	}
	return pass("the restart is due now")
}

// orderDue restarts the server when the time of its scheduled restart has come.
func orderDue(now time.Time, v *state.View) Verdict {
	s := v.Scheduled
	switch {
	case s == nil || v.Before(now, s.At):
		return pass("no restart is due")
	case restartRefusal(now, v, state.Restart{}) != "":
		return pass("not now: " + restartRefusal(now, v, state.Restart{}))
	}
	d := beginRestart(now, v, state.Order{Timeout: s.Timeout}, "the scheduled restart is due")
	d.Do = append(d.Do, state.ScheduleRestart{})
	return d
}

// orderRestart restarts the server. A leader keeps its key: a restart is too short to need another
// leader.
func orderRestart(now time.Time, v *state.View) Verdict {
	c := nextOrderCommand(v)
	if c == nil {
		return pass("there is no new request")
	}
	a, ok := c.Command.(state.Restart)
	if !ok {
		return pass("no restart is requested")
	}
	return beginRestart(now, v, state.Order{Command: c.ID, Timeout: a.Timeout}, "a restart is requested")
}

// orderStop stops the server for a restart. During the checkpoint before the stop, a leader keeps
// doing all its duties, and a standby stays synchronous, takes part in elections and follows a new
// leader. After the checkpoint, a synchronous standby is first removed from the synchronous set.
func orderStop(now time.Time, v *state.View) Verdict {
	pm := v.Local.Obs.Postmaster
	if !hasOrder(v, state.OrderRestart) || pm == nil || *pm != v.Order.Before || v.Task != nil {
		return pass("no server needs to stop for a restart")
	}
	if until, yes := awaitsSyncRelease(now, v); yes && !v.Order.Internal.Prepared.IsZero() {
		return wait("a restart is requested: " +
			"waiting until the leader no longer needs this synchronous standby").until(until)
	}
	lacksStream := v.NeedsNewUpstream() || !v.Local.NotStreaming.IsZero()
	isNeeded := v.Leads() || v.Lease.State == state.LeaseDoubt ||
		(v.IsVacant() || lacksStream) && v.Pause.Since.IsZero()
	switch d := prepareStop(now, v, preparation{why: "a restart is requested"}); {
	case isNeeded && d.matched && v.Internal.Checkpoint.ID != 0 && len(d.Do) == 0:
		return pass(d.Text)
	case d.matched:
		return d
	case v.Order.Internal.Prepared.IsZero() && v.Settings.Sync.On() && v.OtherLeader() != nil:
		o := *v.Order
		o.Internal.Prepared = now
		return act("a restart is requested: stepping down as a synchronous standby", state.SetOrder{Order: &o})
	}
	stop := fastStop(now, v, state.WhyRestart).Task
	return preparedStop(v, "stopping the server to restart it", stop, state.WhyRestart)
}

// orderMakeRoom cancels a task that blocks a forced reinitialization.
func orderMakeRoom(now time.Time, v *state.View) Verdict {
	c, t := nextOrderCommand(v), v.Task
	if c == nil || t == nil {
		return pass("no task blocks the request")
	}
	if _, ok := c.Command.(state.Reinitialize); !ok {
		return pass("no reinitialization is requested")
	}
	if t.Cancelled == "" && t.Task.Kind != postgres.TaskStop {
		return act("a forced reinitialization is requested",
			state.CancelTask{Task: t.ID, Cause: "a reinitialization is requested"})
	}
	return wait("a reinitialization is requested: %s has to end first", t.Task.Kind)
}

// orderReinitialize accepts a request to reinitialize.
func orderReinitialize(now time.Time, v *state.View) Verdict {
	c := nextOrderCommand(v)
	if c == nil {
		return pass("there is no new request")
	}
	a, ok := c.Command.(state.Reinitialize)
	if !ok {
		return pass("no reinitialization is requested")
	}
	if asking, why := checkLeaderAlive(now, v, c.At); asking.matched {
		return asking
	} else if why != "" {
		return act("refused: "+why, state.Reply{Command: c.ID, Refused: why})
	}
	o := &state.Order{What: state.OrderReinitialize, Since: now, Command: c.ID, FromLeader: a.FromLeader}
	if v.IsRunning() {
		o.Before = *v.Local.Obs.Postmaster
	}
	return act("a reinitialization is requested",
		append(orderReplies(v, "a reinitialization was requested meanwhile"), state.SetOrder{Order: o})...)
}

// orderWipe stops the server immediately, since its data will be discarded, and empties the data
// directory for a reinitialization, provided that there is still a leader to clone from.
func orderWipe(now time.Time, v *state.View) Verdict {
	l := v.LastResult(postgres.TaskWipe)
	until, serves := awaitsSyncRelease(now, v)
	switch {
	case !hasOrder(v, state.OrderReinitialize) || v.Task != nil:
		return pass("no reinitialization is due")
	case l != nil && l.At.After(v.Order.Since) || v.NeedsData():
		return pass("the data directory was emptied")
	case !state.IsRunningLeader(v.LeaderMember()):
		return abortReinitialize(now, v, "the leader has gone")
	case serves:
		return wait("a reinitialization is requested: " +
			"waiting until the leader no longer needs this synchronous standby").until(until)
	}
	switch asking, why := checkLeaderAlive(now, v, v.Order.Since); {
	case asking.matched:
		return asking
	case why != "":
		return abortReinitialize(now, v, why)
	case v.IsRunning():
		return act("stopping the server to reinitialize it", immediateStop(state.WhyReinitialize))
	}
	wipe := wipeTask(v, lineageIfDiverged(v))
	return act("emptying the data directory to reinitialize it", state.RunTask{Task: wipe, Why: state.WhyReinitialize})
}

// lineageIfDiverged returns the leader's WAL history if our WAL may hold records that the leader
// lacks. It is nil if the leader has all of our WAL, or was not asked. WAL that a standby has
// streamed since does not count.
func lineageIfDiverged(v *state.View) *postgres.Lineage {
	if v.LineageVerdict().Divergence == postgres.DivergenceNone {
		return nil
	}
	return v.Rejoin.Lineage
}

// abortReinitialize cancels a reinitialization before any data is lost. A server that was stopped
// for it is started again.
func abortReinitialize(now time.Time, v *state.View, why string) Verdict {
	why += ": keeping the data directory"
	if v.IsRunning() {
		return act(why, append(orderReplies(v, why), state.SetOrder{})...)
	}
	startAgain := &state.Order{What: state.OrderRestart, Since: now}
	return act(why, append(orderReplies(v, why), state.SetOrder{Order: startAgain})...)
}

// reinitializeSettleTime is how long a reinitialization must run without a failure to count as
// begun. Missing permissions and refused connections show up sooner.
const reinitializeSettleTime = time.Second

// reinitializeBegan is when the work on the data directory began, or zero if it has not.
func reinitializeBegan(v *state.View) time.Time {
	switch t, l := v.Task, v.LastResult(postgres.TaskWipe); {
	case t != nil && t.Phase == postgres.PhaseChecking:
		return time.Time{}
	case t != nil && t.Task.Kind == postgres.TaskWipe:
		return t.Since
	case l != nil && l.At.After(v.Order.Since):
		return l.At
	case v.NeedsData():
		return v.Order.Since
	}
	return time.Time{}
}
