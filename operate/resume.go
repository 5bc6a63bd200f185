package operate

import (
	"context"
	"fmt"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/cluster/resume"
)

// ResumeOptions are the options of [Cluster.Resume].
type ResumeOptions struct {
	// Force skips all checks. The caller has made sure that the last leader's server is down.
	Force bool
	// NoWait returns as soon as the store has the change, which the members may not know yet.
	NoWait   bool
	Progress func(Progress)
}

// Resume switches maintenance mode off. It refuses as [Unsafe] unless the last leader has
// confirmed the pause, and its agent answers: another member could take its place while its server
// still accepts writes.
//
// It returns when all members know. A [*MembersError] names those that have not confirmed it
// within loop_wait: the mode is off nevertheless.
func (c *Cluster) Resume(ctx context.Context, o ResumeOptions) error {
	keys, err := c.load(ctx)
	if err == nil && isPaused(keys) {
		keys, err = c.awaitEarlierChange(ctx, keys, o.hasKeysToJudge)
	}
	switch {
	case err != nil:
		return err
	case !isPaused(keys):
		return refuse(AlreadyDone, "Cluster is not paused")
	case o.Force:
		err = configError(ctx, c.operator(keys).Resume(ctx))
	default:
		err = c.resumeAtLastLeader(ctx, keys)
	}
	if err != nil || o.NoWait {
		return err
	}
	return c.awaitMode(ctx, keys, false, o.Progress)
}

// hasKeysToJudge reports whether the member keys that the call relies on know of the pause.
func (o ResumeOptions) hasKeysToJudge(keys dcs.Cluster) bool {
	if !o.NoWait {
		return allKnowMode(keys)
	}
	last, ok := memberNamed(keys, resume.LastLeader(keys))
	return o.Force || !ok || last.Data.Pause
}

// resumeAtLastLeader ends the pause through the agent that has to guard its server (safety 9.4).
func (c *Cluster) resumeAtLastLeader(ctx context.Context, keys dcs.Cluster) error {
	last, err := resume.Check(keys, func(m dcs.Member) bool {
		answer := c.client.Poll(ctx, []dcs.Member{m})[0]
		return answer.Reachable && !answer.Leaving
	})
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case err != nil:
		return refuseFor(Unsafe, err).hinted("an agent that runs confirms the pause within a loop_wait; " +
			"if the agent is permanently gone, make sure that its server is down and use --force")
	}
	if err = c.operatorOf(last).Resume(ctx); err == nil {
		return nil
	}
	// The agent may have ended after its write, and before it has guarded its server.
	if now, loadErr := c.Keys(ctx); loadErr == nil && !isPaused(now) {
		// Not wrapped: it is no refusal.
		err = fmt.Errorf("maintenance mode has ended, but %s has not confirmed that it guards its server: %v",
			last.Name, err)
		return withHint(err,
			"unless its agent runs, stop that server or pause again at once: another member may take its place")
	}
	return configError(ctx, err)
}
