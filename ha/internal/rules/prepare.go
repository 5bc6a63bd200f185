package rules

import (
	"cmp"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// A planned stop is prepared while clients work and all rules run. Only then does its task begin.
// Checkpoints leave little to write once clients are disconnected. The successor's cache is warmed
// beside the first one, and the successor replays what it has received (takeover.MaxBacklog).

// preparation is what a planned stop is for.
type preparation struct {
	why     string
	request dcs.Version // the /failover that asks for the stop, or 0
	// successors may take over, and the cache of the best one is warmed. There are none for a
	// restart, and for a failover, which is urgent.
	successors []string
}

// prepareStop is the next step before a planned stop. It passes when the stop may begin.
func prepareStop(now time.Time, v *state.View, p preparation) Verdict {
	c := &v.Internal.Checkpoint
	isOurs := c.Action.BeforeStop && (p.request == 0 || p.request == c.Action.Request)
	crashed := c.Fault != nil && v.Local.Disturbed.After(c.Since) // standbys have to reconnect too
	next := state.RunCheckpoint{BeforeStop: true, Request: p.request}
	switch {
	case v.DisablingProblem() != nil || v.Local.Obs.DataDir == postgres.DataDirForeign:
		return pass("the server cannot be expected to finish a checkpoint")
	case isOurs && c.ID != 0:
		return wait("%s: %s", p.why, cmp.Or(c.Text, "waiting for the checkpoint"))
	case !isOurs || c.Ended.IsZero() || crashed || !v.Before(now, c.Ended.Add(preparationLifetime(v))):
		if name := pendingSuccessor(now, v, p.successors); name != "" {
			return wait("%s: waiting briefly for %s to answer", p.why, name)
		}
		next.Warm = likelySuccessor(now, v, p.successors)
		return act(p.why+": running a checkpoint first, while clients are still served", next)
	case v.IsPrimary() && leavesMuchToWrite(c):
		next.AfterWait = c.Action.AfterWait
		return act(p.why+": running another checkpoint for what changed during the last one", next)
	case v.IsPrimary() && c.Fault == nil && !c.Action.AfterWait && !v.Before(now, c.Ended.Add(longWait)):
		next.AfterWait = true // only once: the WAL of a checkpoint can cause the next wait
		return act(p.why+": running another checkpoint for what changed during the wait", next)
	case v.Local.Sent.Before(c.Ended):
		return wait("%s: checking the server after its checkpoint", p.why)
	}
	return pass("the stop is prepared")
}

// pendingSuccessor names one of several successors whose answer is still worth waiting for.
func pendingSuccessor(now time.Time, v *state.View, successors []string) string {
	for _, name := range successors {
		p := v.Peers[name]
		if len(successors) > 1 && p.Asking != 0 && v.Before(now, p.Sent.Add(higherPriorityReplyTimeout)) {
			return name
		}
	}
	return ""
}

// likelySuccessor is the best of the successors, or empty if there is none. One that has just
// answered as a standby goes before one that has not.
func likelySuccessor(now time.Time, v *state.View, successors []string) (best string) {
	answers := func(name string) bool {
		p := v.Peers[name]
		return p.Answer.Reachable && p.Answer.InRecovery && now.Sub(p.At) < maxReplyAge
	}
	for _, name := range successors {
		switch {
		case best == "", answers(name) && !answers(best):
			best = name
		case answers(name) == answers(best) && v.IsBetterSuccessor(name, best):
			best = name
		}
	}
	return best
}

// CheckpointTask is the task that carries out a.
func CheckpointTask(now time.Time, v *state.View, a state.RunCheckpoint) state.RunTask {
	run := state.RunTask{Task: postgres.Task{Kind: postgres.TaskCheckpoint}}
	if a.BeforeStop {
		run.Task.CheckpointStall = stallLimit(v)
	}
	if !v.Shutdown.IsZero() {
		run.WarmFor = v.Shutdown.Add(shutdownWaits).Sub(now)
	}
	m := v.Store.Cluster.Member(a.Warm)
	if m != nil && m.Data.Tanist != "" && (v.Shutdown.IsZero() || run.WarmFor > 0) {
		run.Warm = m
	}
	return run
}

// longWait is the time after a checkpoint in which clients may have changed many pages.
const longWait = time.Second

// shortCheckpoint is the length of a checkpoint during which clients change few pages.
const shortCheckpoint = 500 * time.Millisecond

// leavesMuchToWrite reports whether another checkpoint is worth its time. Each must be a third
// shorter than the one before, so they end also if clients change pages as fast as the disk writes.
func leavesMuchToWrite(c *state.CheckpointView) bool {
	return c.Took() > shortCheckpoint && (c.Earlier == 0 || c.Took() < c.Earlier*2/3)
}

// shutdownPreparation is how long an agent that was told to end prepares the hand-over. Units that
// were written for Patroni allow 30 s for the whole stop. A shorter time would hardly speed that
// up: a fast shutdown waits for the running checkpoint too, but with the clients disconnected.
const shutdownPreparation = 20 * time.Second

// shutdownWaits is the part of it that a successor gets to warm its cache and to replay. The rest
// is for the last checkpoints.
const shutdownWaits = 7 * time.Second

// preparesShutdown reports whether a primary serves on although its agent was told to end. That
// helps only if another member can lead afterwards.
func preparesShutdown(now time.Time, v *state.View) bool {
	return !v.Shutdown.IsZero() && v.Task == nil && v.HoldsKey() && v.Store.Problem == "" &&
		v.IsPrimary() && v.Local.Obs.SQL != nil && len(possibleSuccessors(now, v, "")) > 0 &&
		!endsWithSynchronousStandby(v) && v.Before(now, v.Shutdown.Add(shutdownPreparation))
}

// endsWithSynchronousStandby reports whether our agent ends, and a synchronous standby asks to
// leave too, as when all agents are stopped. The server then stops at once, and /sync stays as it
// is. Else it would name only us, and no other member could lead afterwards.
func endsWithSynchronousStandby(v *state.View) bool {
	return !v.Shutdown.IsZero() && slices.ContainsFunc(v.Store.Cluster.Members, func(m dcs.Member) bool {
		return v.SyncKey().Voters.Has(m.Name) && state.SyncMember(&v.Settings.Sync, &m).Never
	})
}

// preparationLifetime is how long a checkpoint counts. It outlasts the waits for a candidate.
func preparationLifetime(v *state.View) time.Duration {
	return max(3*v.Settings.HandoverTimeout, 10*time.Second)
}

// preparedStop begins the stop t. A checkpoint that has failed only makes it slower.
func preparedStop(v *state.View, why string, t postgres.Task, reason state.Why) Verdict {
	// It waits for routers that come while it runs its first steps, too.
	t.Drain = v.Settings.DrainTimeout > 0 && v.MayWrite()
	stop := state.RunTask{Task: t, Why: reason}
	if c := &v.Internal.Checkpoint; c.Action.BeforeStop && c.Fault != nil {
		return act(why+"; the checkpoint before the stop failed: "+c.Fault.Text, stop).asFailure()
	}
	return act(why, stop)
}

// isPreparing reports whether the checkpoint for the request f is in progress.
// A server that has become unable to work is handed over without waiting for it.
func isPreparing(v *state.View, f *dcs.Failover) bool {
	return v.Internal.Checkpoint.ID != 0 && wasAccepted(v, f) && v.DisablingProblem() == nil
}

// wasAccepted reports whether the preparation for the request f has begun.
func wasAccepted(v *state.View, f *dcs.Failover) bool {
	return f != nil && f.Version != 0 && f.Version == v.Internal.Checkpoint.Action.Request
}

// preparedAt is when the preparation for the request f ended, or zero. What candidates said before
// that may be an hour old.
func preparedAt(v *state.View, f *dcs.Failover) time.Time {
	if !wasAccepted(v, f) {
		return time.Time{}
	}
	return v.Internal.Checkpoint.Ended
}
