package rules

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// A planned stop is prepared while clients work and all rules run. Only then does its task begin.
// Checkpoints leave little to write once clients are disconnected, and the candidate of a
// switchover replays what it has received (takeover.MaxBacklog).

// prepareStop is the next step before a planned stop, which why names. It passes when the stop may
// begin. request is the /failover that asks for the stop, or 0.
func prepareStop(now time.Time, v *state.View, why string, request dcs.Version) Verdict {
	c := &v.Checkpoint
	isOurs := c.Action.BeforeStop && (request == 0 || request == c.Action.Request)
	crashed := c.Fault != nil && v.Local.Disturbed.After(c.Since) // standbys have to reconnect too
	switch {
	case v.DisablingProblem() != nil:
		return pass("the server cannot be expected to finish a checkpoint")
	case isOurs && c.ID != 0:
		return wait("%s: waiting for the checkpoint", why)
	case !isOurs || c.Ended.IsZero() || crashed || !v.Before(now, c.Ended.Add(preparationLifetime(v))):
		return act(why+": a checkpoint comes first, while clients still work",
			state.RunCheckpoint{BeforeStop: true, Request: request})
	case v.IsPrimary() && leavesMuchToWrite(c):
		return act(why+": another checkpoint writes what has changed during the last one",
			state.RunCheckpoint{BeforeStop: true, Request: request})
	case v.Local.Sent.Before(c.Ended):
		return wait("%s: checking the server after its checkpoint", why)
	}
	return pass("the stop is prepared")
}

// shortCheckpoint is the length of a checkpoint during which clients change few pages.
const shortCheckpoint = 500 * time.Millisecond

// leavesMuchToWrite reports whether another checkpoint is worth its time. Each must be a third
// shorter than the one before, so they end also if clients change pages as fast as the disk writes.
func leavesMuchToWrite(c *state.CheckpointView) bool {
	return c.Took() > shortCheckpoint && (c.Earlier == 0 || c.Took() < c.Earlier*2/3)
}

// shutdownPreparation is how long an agent that was told to end prepares the hand-over. Units that
// were written for Patroni allow 30 s for the whole stop.
const shutdownPreparation = 10 * time.Second

// preparesShutdown reports whether a primary serves on although its agent was told to end. That
// helps only if another member can lead afterwards.
func preparesShutdown(now time.Time, v *state.View) bool {
	return !v.Shutdown.IsZero() && v.Task == nil && v.HoldsKey() && v.Store.Problem == "" &&
		v.IsPrimary() && v.Local.Obs.SQL != nil && len(possibleSuccessors(now, v, "")) > 0 &&
		v.Before(now, v.Shutdown.Add(shutdownPreparation))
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
	if c := &v.Checkpoint; c.Action.BeforeStop && c.Fault != nil {
		return act(why+"; the checkpoint before the stop failed: "+c.Fault.Text, stop).asFailure()
	}
	return act(why, stop)
}

// isPreparing reports whether the checkpoint for the request f is in progress.
// A server that has become unable to work is handed over without waiting for it.
func isPreparing(v *state.View, f *dcs.Failover) bool {
	return v.Checkpoint.ID != 0 && wasAccepted(v, f) && v.DisablingProblem() == nil
}

// wasAccepted reports whether the preparation for the request f has begun.
func wasAccepted(v *state.View, f *dcs.Failover) bool {
	return f != nil && f.Version != 0 && f.Version == v.Checkpoint.Action.Request
}

// preparedAt is when the preparation for the request f ended, or zero. What candidates said before
// that may be an hour old.
func preparedAt(v *state.View, f *dcs.Failover) time.Time {
	if !wasAccepted(v, f) {
		return time.Time{}
	}
	return v.Checkpoint.Ended
}

// servesUntilSignal reports whether a task is a planned stop that has not signalled the server yet.
// Clients work during its first steps, such as before_stop.
func servesUntilSignal(t *state.TaskView) bool {
	isPlanned := t.Why == state.WhySwitchover || t.Why == state.WhyRestart || t.Why == state.WhyStandby
	return t.Task.Kind == postgres.TaskStop && t.Phase == "" && (isPlanned || t.Task.Drain)
}
