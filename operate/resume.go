package operate

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/internal/cluster/handover"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
	"github.com/tanist-ha/tanist/internal/cluster/takeover"
	"github.com/tanist-ha/tanist/rest/restclient"
)

// ResumeOptions are the options of [Cluster.Resume].
type ResumeOptions struct {
	// Force skips all checks. The caller has made sure that the last leader's server is down, and
	// that pg_upgrade does not run.
	Force bool
	// NoWait returns as soon as the store has the change, which the members may not know yet.
	NoWait   bool
	Progress func(Progress)
}

// Resume switches maintenance mode off. It refuses as [Unsafe] unless the last leader has
// confirmed the pause, and its agent answers: another member could take its place while its server
// still accepts writes. It also refuses if pg_upgrade has begun on that member, until
// [Cluster.AdoptUpgrade] is done or its old server has been started again, and if a server of a
// standby cluster was promoted by hand.
//
// It returns when all members know. A [*MembersError] names those that have not confirmed it
// within loop_wait: the mode is off nevertheless.
func (c *Cluster) Resume(ctx context.Context, o ResumeOptions) error {
	keys, err := c.load(ctx)
	if err == nil && hasLostPause(keys) {
		keys, err = c.awaitLostConfig(ctx, keys, o.Progress)
	}
	if err == nil && isPaused(keys) {
		keys, err = c.awaitEarlierChange(ctx, keys, o.hasKeysToJudge)
	}
	if err == nil && isPaused(keys) && !o.Force {
		keys, err = c.awaitEarlierChange(ctx, keys, func(keys dcs.Cluster) bool { return !c.isTakingKey(ctx, keys) })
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
	name := takeover.LastLeader(keys)
	if !o.NoWait || !o.Force && name == "" {
		return allKnowMode(keys)
	}
	last, ok := memberNamed(keys, name)
	return o.Force || !ok || last.Data.Pause
}

// isTakingKey reports whether an operator has started the last leader's server as a primary, and
// its agent has yet to take the leader key. Without the key, the end of the pause restarts that
// server as a standby, which empties unlogged tables.
func (c *Cluster) isTakingKey(ctx context.Context, keys dcs.Cluster) bool {
	last, ok := memberNamed(keys, takeover.LastLeader(keys))
	if !ok || keys.Leader != nil {
		return false
	}
	status, err := c.statusOf(ctx, last)
	isPrimary := status.State == dcs.StateRunning && status.Role == dcs.RolePrimary
	return err == nil && (isPrimary || status.State == dcs.StateStarting)
}

// hasLostPause reports whether members are paused by a configuration that the store has lost.
func hasLostPause(keys dcs.Cluster) bool {
	return keys.Config == nil && slices.ContainsFunc(keys.Members, func(m dcs.Member) bool { return m.Data.Pause })
}

// awaitLostConfig waits until a member has written the configuration again. Without a leader that
// takes twice the ttl.
func (c *Cluster) awaitLostConfig(ctx context.Context, keys dcs.Cluster, report reporter) (dcs.Cluster, error) {
	ttl := overview.InForce(keys).TTL
	for _, m := range keys.Members {
		ttl = max(ttl, time.Duration(m.Data.TanistTTL)*time.Second)
	}
	report.printf(Notice, "", "the DCS has lost the dynamic configuration: waiting until a member writes it again")
	keys, done, err := c.awaitKeys(ctx, 3*ttl, func(keys dcs.Cluster) bool { return !hasLostPause(keys) })
	if err == nil && !done {
		err = refuse(WrongState, "the members are paused, and none has written the lost configuration again").
			hinted("tanistctl explain says what each member is waiting for")
	}
	return keys, err
}

// checkNoUpgrade refuses while a major upgrade of the last leader is half done (safety 17.6).
func checkNoUpgrade(keys dcs.Cluster, name string, status restclient.Status) error {
	// The agent may not have read that yet.
	isAdopted := keys.Upgrade != nil && !keys.LedSinceUpgrade()
	isUnfinished := func(f finding.Finding) bool { return f.Kind == finding.UpgradeUnfinished }
	if isAdopted || !slices.ContainsFunc(status.TanistFindings, isUnfinished) {
		return nil
	}
	return refuse(Unsafe, "a major upgrade of %s is half done: a member with the old data would become the primary, "+
		"and the upgraded data would miss everything written from then on", name).
		hinted("finish it with tanistctl adopt-upgrade, or start the old server as " +
			"docs/reference/major-upgrade-by-hand.md describes under \"Roll back\"; to abandon that member's data, " +
			"stop pg_upgrade and use --force")
}

// withPresentRoles adds the primaries of a standby cluster that its keys do not show yet: an agent
// may need a loop_wait to notice a promotion by hand. The key stands for one that does not answer.
func (c *Cluster) withPresentRoles(ctx context.Context, keys dcs.Cluster) dcs.Cluster {
	if !overview.SettingsOf(keys.Config).StandbyCluster {
		return keys
	}
	keys.Members = slices.Clone(keys.Members)
	for i, m := range keys.Members {
		if s, err := c.statusOf(ctx, m); err == nil && s.Role == dcs.RolePrimary && s.State == dcs.StateRunning {
			d := &keys.Members[i].Data
			d.Role, d.State, d.Timeline = s.Role, s.State, cmp.Or(s.Timeline, d.Timeline)
		}
	}
	return keys
}

// resumeAtLastLeader ends the pause through the agent that has to guard its server (safety 9.4).
func (c *Cluster) resumeAtLastLeader(ctx context.Context, keys dcs.Cluster) error {
	statuses := map[string]restclient.Status{}
	last, err := handover.CheckResume(c.withPresentRoles(ctx, keys), func(m dcs.Member) bool {
		status, err := c.statusOf(ctx, m)
		statuses[m.Name] = status
		return err == nil && !status.TanistLeaving
	})
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case err != nil:
		return refuseFor(Unsafe, err).hinted(handover.ResumeHint(err))
	}
	if err := checkNoUpgrade(keys, last.Name, statuses[last.Name]); err != nil {
		return err
	}
	if err = c.operatorOf(last).Resume(ctx); err == nil {
		return nil
	}
	// The agent may have ended after its write, and before it has guarded its server.
	if now, loadErr := c.Keys(ctx); loadErr == nil && !isPaused(now) {
		// Not wrapped: it is no refusal.
		err = fmt.Errorf("maintenance mode has ended, but %s has not confirmed that its guard is armed: %v",
			last.Name, err)
		return withHint(err,
			"unless its agent is running, stop that server or pause again immediately: another member may be "+
				"promoted, which would cause split brain")
	}
	return configError(ctx, err)
}
