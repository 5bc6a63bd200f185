package rules

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// shutdownRules shut the agent down cleanly. They stop the server, and publish the state stopped in
// the member key. If this node is the leader, the handover rules pass the leader key to a standby
// that has all WAL.
var shutdownRules = []Rule{
	{"shutdown.leave", evenPaused, shutdownLeave},
	{"shutdown.cancel", unlessPaused, shutdownCancel},
	{"shutdown.prepare", unlessPaused, shutdownPrepare},
	{"shutdown.ask-primary", unlessPaused, shutdownAskPrimary},
	{"shutdown.stop", unlessPaused, shutdownStop},
	{"shutdown.release", unlessPaused, shutdownRelease},
	{"shutdown.publish", unlessPaused, shutdownPublish},
	{"shutdown.watchdog", unlessPaused, shutdownWatchdog},
	{"shutdown.quit", unlessPaused, shutdownQuit},
}

func shutdownApplies(_ time.Time, v *state.View) (bool, string) {
	return !v.Shutdown.IsZero(), "the agent is not shutting down"
}

// shutdownLeave exits the agent in maintenance mode, and leaves its server as it is.
func shutdownLeave(now time.Time, v *state.View) Verdict {
	t := v.Task
	switch {
	case !v.IsPaused():
		return pass("the cluster is not in maintenance mode")
	case t != nil && t.Cancelled == "":
		return act("shutting down", state.CancelTask{Task: t.ID, Cause: "the agent is shutting down"})
	case t != nil:
		return wait("shutting down: waiting for %s to end", t.Task.Kind)
	case v.Local.Unswept && !v.IsRunning() && (v.LastTask == nil || v.LastTask.At.Before(v.Shutdown)): // one attempt
		return killLeftoversAfterCrash()
	case v.Fence.Armed || !v.IsLaneFree(state.LaneFence) || !v.IsLaneFree(state.LaneWatchdog):
		return wait("shutting down: disarming the fence and the watchdog first")
	}
	return quit(v, "the agent has shut down, and has left the server as it is")
}

// shutdownCancel cancels a task that the shutdown makes pointless.
func shutdownCancel(now time.Time, v *state.View) Verdict {
	t := v.Task
	switch {
	case t == nil:
		return pass("no task runs")
	case v.IsFinishingShutdown():
		return awaitFinalArchiving(now, v)
	case t.Task.Kind == postgres.TaskStop && t.Text != "":
		return wait("shutting down: stopping the server: %s", t.Text)
	case t.Task.Kind == postgres.TaskStop:
		return wait("shutting down: stopping the server")
	case v.Lease.State == state.LeaseHeld && (t.Task.AsPrimary || t.Task.Kind == postgres.TaskPromote):
		return wait("shutting down: waiting for the primary to come up, so that it can be stopped cleanly without "+
			"data loss (%s)",
			t.Task.Kind)
	case t.Cancelled == "":
		return act("shutting down", state.CancelTask{Task: t.ID, Cause: "the agent is shutting down"})
	}
	return wait("shutting down: waiting for %s to end", t.Task.Kind)
}

// shutdownPrepare runs checkpoints before a leader hands over, while the server still serves
// clients. Meanwhile the successor warms its cache and replays WAL. These steps get 20 s at most.
func shutdownPrepare(now time.Time, v *state.View) Verdict {
	if mayOverlookSuccessor(now, v) {
		return act("shutting down: reading the current members", state.LoadCluster{})
	}
	if !preparesShutdown(now, v) {
		return pass("there is no primary here that a standby could take over from, or the time to prepare is up")
	}
	p, c := preparation{why: "shutting down", successors: possibleSuccessors(now, v, "")}, &v.Internal.Checkpoint
	if c.Action.BeforeStop && (c.ID != 0 || leavesMuchToWrite(c)) {
		return prepareStop(now, v, p)
	}
	since := latest(v.Shutdown, c.Ended)
	if polls := successorPolls(now, v, p.successors, since); len(polls) > 0 {
		return act("shutting down: asking the standbys", polls...)
	}
	if c.Action.BeforeStop && !c.Ended.IsZero() {
		if d := awaitSuccessorReplay(now, v, likelySuccessor(now, v, p.successors), since); d.matched {
			return d
		}
	}
	return prepareStop(now, v, p)
}

// mayOverlookSuccessor reports whether a primary knows no successor only by keys from before its
// shutdown. An idle leader seldom reads them. A store that hangs gets a second.
func mayOverlookSuccessor(now time.Time, v *state.View) bool {
	return v.HoldsKey() && v.IsPrimary() && v.Store.Problem == "" && v.Store.Sent.Before(v.Shutdown) &&
		len(v.Store.Cluster.Members) > 1 && len(handoverCandidates(v, "")) == 0 &&
		v.Before(now, v.Shutdown.Add(time.Second))
}

// successorPolls asks the successors that were not asked since then, and those that replay.
func successorPolls(now time.Time, v *state.View, successors []string, since time.Time) (polls []state.Action) {
	for _, name := range successors {
		switch m := v.Store.Cluster.Member(name); {
		case !wasAskedSince(v, name, since):
			polls = append(polls, ask(now, v, m, since, anyAge)...)
		case v.HasMuchToReplay(name):
			polls = append(polls, ask(now, v, m, time.Time{}, state.RetryInterval)...)
		}
	}
	return polls
}

// shutdownReplayStall is how long an agent that ends waits for a replay that does not catch up.
const shutdownReplayStall = 2 * time.Second

// awaitSuccessorReplay waits for an answer of the successor from since then, and while its replay
// catches up. The stop goes ahead without either.
func awaitSuccessorReplay(now time.Time, v *state.View, name string, since time.Time) Verdict {
	p := v.Peers[name]
	since = latest(since, p.Internal.BacklogShrank)
	switch end := since.Add(shutdownReplayStall); {
	case !v.Before(now, v.Shutdown.Add(shutdownWaits)):
	case v.HasMuchToReplay(name) && v.Before(now, end):
		return wait("shutting down: waiting for %s to replay its WAL", name).until(end)
	case p.Asking != 0 && p.At.Before(since) && v.Before(now, p.Sent.Add(longWait/2)):
		return wait("shutting down: waiting briefly for %s to answer", name)
	}
	return pass("the successor has little WAL to replay, or the wait has timed out")
}

// shutdownAskPrimary checks that the primary is alive before an asynchronous standby with an
// embedded DCS is stopped. If its agent does not answer and its stream has gone silent, the stop
// records that, and the next agent takes part in an election without waiting for that primary.
func shutdownAskPrimary(now time.Time, v *state.View) Verdict {
	const why = "shutting down: checking whether the primary is alive"
	switch m, end := lastPrimary(v), v.Shutdown.Add(streamSilenceTimeout); {
	case !checksPrimaryAtShutdown(v):
		return pass("the next agent need not know whether the primary is alive")
	case m != nil && !hasAnswer(v, m.Name, v.Shutdown):
		return act(why, ask(now, v, m, v.Shutdown, anyAge)...)
	case isPrimarysAgentSilent(v) && !isPrimaryLost(v) && v.Before(now, end):
		return waitAndObserve(now, v, state.RetryInterval, why).until(end)
	}
	return pass("the primary has answered, is lost, or still sends WAL")
}

// shutdownStop stops the server.
func shutdownStop(now time.Time, v *state.View) Verdict {
	if !v.Local.Known || observedBeforeTask(v) {
		return wait("shutting down: checking whether the server runs")
	}
	if hasStoppedBeforeAgent(v) { // the task reports the end of the WAL
		return act("shutting down: the server has already stopped; handing over",
			state.RunTask{Task: handOverStop(now, v, ""), Why: state.WhyShutdown})
	}
	if !v.IsRunning() {
		return pass("the server is down")
	}
	if until, yes := awaitsSyncRelease(now, v); yes && v.Store.Problem == "" {
		return wait("shutting down: waiting until the leader no longer needs this synchronous standby").until(until)
	}
	why := "shutting down: stopping the server"
	if c := &v.Internal.Checkpoint; c.Action.BeforeStop && c.Fault != nil { // no warning: systemd may stop it too
		why += "; the checkpoint before the stop failed: " + c.Fault.Text
	}
	stop := withDrain(v, handOverStop(now, v, ""))
	stop.PrimaryLost = isPrimaryLost(v)
	return act(why, state.RunTask{Task: stop, Why: state.WhyShutdown})
}

// hasStoppedBeforeAgent reports whether somebody else has shut our primary down, and no hand-over
// was tried since. SIGTERM to all processes may end the server before the agent gets to it.
func hasStoppedBeforeAgent(v *state.View) bool {
	c, last := v.Local.Obs.Control, v.LastResult(postgres.TaskStop)
	return !v.IsRunning() && !v.Local.Crashed.IsZero() && c != nil && c.State == postgres.ControlShutDown &&
		v.Lease.State == state.LeaseHeld && !v.Lease.Late && v.Internal.Data.Replaced == "" &&
		v.Store.Problem == "" && (last == nil || last.Why != state.WhyShutdown) && len(handoverCandidates(v, "")) > 0
}

// shutdownRelease gives up a leader key that is still ours although the server is down.
func shutdownRelease(now time.Time, v *state.View) Verdict {
	switch {
	case v.Lease.State == state.LeaseNone || v.Lease.State == state.LeaseLost || v.Lease.State == state.LeasePromised:
		return pass("we do not hold the leader key")
	case v.Store.Problem != "" && !v.Before(now, v.Shutdown.Add(v.Settings.RetryTimeout)):
		return pass("DCS is not accessible: the leader key is left to expire")
	case v.Lease.State == state.LeaseDoubt:
		return act("checking whether this node still holds the leader key", state.LoadCluster{})
	}
	return act("shutting down: releasing the leader key", Release(v, dcs.StateStopped))
}

// shutdownPublish publishes in the member key that the server is stopped.
func shutdownPublish(now time.Time, v *state.View) Verdict {
	switch {
	case v.Session.ID == "" || v.Store.Problem != "":
		return pass("DCS is not accessible")
	case !v.IsLaneFree(state.LaneStore):
		return wait("shutting down: updating the DCS")
	case awaitsSuccessor(now, v):
		return wait("shutting down: waiting for %s to take over", v.Store.Member.TanistHeir)
	case v.Store.Member.State == dcs.StateStopped:
		return pass("the member key already says stopped")
	}
	return act("publishing the state stopped in the member key", state.Publish{Member: MemberAs(v, dcs.StateStopped)})
}

// shutdownWatchdog waits until the watchdog has responded and is stopped, so that it does not reset
// the machine after a clean shutdown of the agent.
func shutdownWatchdog(now time.Time, v *state.View) Verdict {
	w := &v.Watchdog
	switch {
	case !v.IsLaneFree(state.LaneWatchdog):
		return wait("shutting down: waiting for the watchdog")
	case !w.State.Running || w.State.Endless || !w.StopFailed.IsZero() || whyWatchdogNeeded(now, v) != "":
		return pass("the watchdog is stopped, must stay on, or failed to stop")
	}
	return act("shutting down: stopping the watchdog", state.DisarmWatchdog{})
}

// shutdownQuit exits the agent. A pending DCS request is cancelled, because nothing depends on it
// any more.
func shutdownQuit(now time.Time, v *state.View) Verdict {
	return quit(v, "the agent has shut down cleanly")
}

func quit(v *state.View, why string) Verdict {
	if f := &v.Lanes[state.LaneStore]; f.ID != 0 && !f.Given {
		return act(why, state.GiveUpRequest{Request: f.ID, Cause: "the agent is shutting down"}, state.Quit{})
	}
	return act(why, state.Quit{})
}
