package operate

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
	"github.com/tanist-ha/tanist/internal/cluster/takeover"
	"github.com/tanist-ha/tanist/internal/isotime"
	"github.com/tanist-ha/tanist/rest/restclient"
)

// PauseOptions are the options of [Cluster.Pause].
type PauseOptions struct {
	// Until is when maintenance mode ends by itself. If zero, it lasts until [Cluster.Resume].
	Until time.Time
	// NoWait returns as soon as the store has the change, which the members may not know yet.
	NoWait   bool
	Progress func(Progress)
}

// Pause switches maintenance mode on: there is no automatic failover, and the servers are left
// alone. If the mode is on already, only its end changes; without Until that is [AlreadyDone].
//
// It returns when all members know. A [*MembersError] names those that have not confirmed it
// within loop_wait: the mode is on nevertheless. That includes a member without a key that may
// still lead by failsafe mode.
func (c *Cluster) Pause(ctx context.Context, o PauseOptions) error {
	if !o.Until.IsZero() && c.now().Sub(o.Until) > time.Second { // it may be truncated to seconds
		return refuse(InvalidOptions, "the end of maintenance mode, %s, is in the past", isotime.Seconds(o.Until))
	}
	keys, err := c.load(ctx)
	if err == nil && !o.NoWait && !isPaused(keys) {
		keys, err = c.awaitEarlierChange(ctx, keys, allKnowMode)
	}
	switch {
	case err != nil:
		return err
	case isPaused(keys) && o.Until.IsZero():
		return refuse(AlreadyDone, "Cluster is already paused")
	}
	if err := configError(ctx, c.operator(keys).Pause(ctx, o.Until)); err != nil || o.NoWait {
		return err
	}
	return c.awaitMode(ctx, keys, true, o.Progress)
}

func isPaused(keys dcs.Cluster) bool { return overview.SettingsOf(keys.Config).Paused }

// confirmTimeout is how long a member may take to read a change, and to publish that it has.
func confirmTimeout(keys dcs.Cluster) time.Duration {
	return overview.InForce(keys).LoopWait + time.Second
}

// awaitEarlierChange lets the keys catch up with what was changed last, and returns the keys.
// Otherwise a key from before the last change would seem to confirm the next one, which undoes it.
// A member that does not catch up is no obstacle: it still is in the state that comes next.
func (c *Cluster) awaitEarlierChange(
	ctx context.Context, keys dcs.Cluster, caughtUp func(dcs.Cluster) bool,
) (dcs.Cluster, error) {
	if caughtUp(keys) {
		return keys, nil
	}
	keys, _, err := c.awaitKeys(ctx, confirmTimeout(keys), caughtUp)
	return keys, err
}

// allKnowMode reports whether all member keys agree with the configuration about the pause.
func allKnowMode(keys dcs.Cluster) bool { return len(notInMode(keys, isPaused(keys))) == 0 }

// notInMode returns the names of the agents whose keys do not say paused.
func notInMode(keys dcs.Cluster, paused bool) []string {
	return namesOf(slices.DeleteFunc(slices.Clone(keys.Members), func(m dcs.Member) bool {
		return m.Data.Pause == paused || m.Data.APIURL == ""
	}))
}

// possibleFailsafeLeaders returns the members that may lead without the store, and so without a
// member key. The keys do not tell such a leader from one that is lost.
func possibleFailsafeLeaders(keys dcs.Cluster) []string {
	if keys.Leader != nil || !overview.InForce(keys).Failsafe {
		return nil
	}
	last := takeover.LastLeader(keys)
	return slices.DeleteFunc(slices.Sorted(maps.Keys(keys.Failsafe)), func(name string) bool {
		hasLeft := slices.ContainsFunc(keys.Left, func(d dcs.Departure) bool { return d.Name == name })
		return hasLeft || keys.Member(name) != nil || last != "" && name != last
	})
}

// awaitMode waits until all member keys show that maintenance mode is on, or off. A pause must also
// reach a leader that has no key: it would stop its server when its agent ends.
func (c *Cluster) awaitMode(ctx context.Context, before dcs.Cluster, paused bool, report reporter) error {
	action, keyless := "resume", func(dcs.Cluster) []string { return nil }
	if paused {
		action, keyless = "pause", possibleFailsafeLeaders
	}
	report.printf(Step, "", "'%s' request sent, waiting until it is recognized by all nodes", action)
	keys, done, err := c.awaitKeys(ctx, confirmTimeout(before), func(keys dcs.Cluster) bool {
		return len(notInMode(keys, paused)) == 0 && len(keyless(keys)) == 0
	})
	if err != nil || done {
		return err
	}
	late, failed := slices.Concat(notInMode(keys, paused), keyless(keys)), map[string]error{}
	report.printf(Step, "", "%s members didn't recognized pause state after %.0f seconds", // as in patronictl
		strings.Join(late, ", "), overview.InForce(before).LoopWait.Seconds())
	for _, name := range late {
		failed[name] = fmt.Errorf("it has not confirmed the %s", action)
	}
	for _, name := range keyless(keys) {
		report.printf(Warning, name, "%s has no member key, and may still be the primary in failsafe mode without "+
			"knowing of the pause: if it is running, restore its access to the DCS before you stop its agent", name)
	}
	return &MembersError{Failed: failed}
}

// configError describes the end of a request that changes the configuration through a member.
func configError(ctx context.Context, err error) error {
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return ctx.Err()
	case errors.As(err, new(*restclient.Refusal)):
		return fromMember(err)
	}
	return &noAnswerError{err}
}

// noAnswerError says, in patronictl's words, that no member has answered a request.
type noAnswerError struct{ cause error }

func (e *noAnswerError) Error() string { return "Can not find accessible cluster member" }
func (e *noAnswerError) Unwrap() error { return e.cause }
func (e *noAnswerError) Hint() string  { return e.cause.Error() }
