package operate

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
	"github.com/tanist-ha/tanist/internal/cluster/takeover"
	"github.com/tanist-ha/tanist/internal/restore"
)

// A restore, a major upgrade and their rollbacks all switch the cluster to other data, by one
// protocol: check the members, write a request, wait until the leader has committed it, and wait
// for the new primary. ARCHITECTURE.md traces it.

const (
	switchPollInterval = 100 * time.Millisecond
	// newPrimaryTimeout is how long the new primary and its standbys are waited for.
	newPrimaryTimeout = 2 * time.Minute
	// switchReportInterval is the least time between two reports about the same step.
	switchReportInterval = 10 * time.Second
)

// newSwitchID begins with the time, so that an operator can tell the directories apart.
func (c *Cluster) newSwitchID() string {
	return c.now().UTC().Format("20060102T150405Z-") + strings.ToLower(rand.Text()[:4])
}

// switchMember is a member whose agent answers, and can switch its data directory.
type switchMember struct {
	dcs.Member
	answer ha.PeerAnswer
	has    restore.Inventory
}

// mayLead lets a member with a disk problem pass: the election gives it the leader key after W.
func (m switchMember) mayLead() bool {
	return !m.answer.Tags.NoFailover && !takeover.UnfitnessIn(&m.answer).StandsAside()
}

// checkClusterAtRest refuses while another operation is in progress.
func checkClusterAtRest(keys *dcs.Cluster) error {
	switch settings := overview.SettingsOf(keys.Config); {
	case settings.Paused || len(settings.PausedMembers) > 0:
		return refuse(WrongState, "the cluster or one of its members is in maintenance mode").
			hinted("run tanistctl resume first")
	case keys.Failover != nil:
		return refuse(Conflict, "a switchover or failover is requested").
			hinted("wait for it, or cancel it with tanistctl flush")
	}
	return checkNoSwitchPending(keys)
}

func checkNoSwitchPending(keys *dcs.Cluster) error {
	for _, k := range []requestKey{restoreRequests, upgradeRequests} {
		if k.isPending(keys) {
			return refuse(Conflict, "a %s or its rollback is in progress", k.name).
				hinted("wait for it, or run tanistctl " + k.command + " --cancel")
		}
	}
	return nil
}

// pollMembers returns the members that answer, and a refusal for each other one whose server is not
// known to be stopped (safety 21.1). The members in needed must answer in any case.
func (c *Cluster) pollMembers(
	ctx context.Context, keys *dcs.Cluster, stopped, needed []string,
) (members []switchMember, refusals []error) {
	var silent []string
	mentioned := mentionedMembers(keys)
	answers := c.client.Poll(ctx, mentioned)
	if err := ctx.Err(); err != nil { // then silence says nothing about the agents
		return nil, []error{err}
	}
	for i, a := range answers {
		name := mentioned[i].Name
		m, hasKey := memberNamed(*keys, name)
		switch leads := name == keys.LeaderName(); {
		case a.Reachable && !leads && (a.Writable || a.Leads || a.FailsafeActive):
			refusals = append(refusals, refuse(Unsafe, "%s is a primary without the leader key, or follows one", name).
				hinted("if the DCS was slow or down a moment ago, failsafe mode ends within a ttl: repeat the command"))
		case a.Reachable && hasKey:
			members = append(members, switchMember{Member: m, answer: a})
		case a.Reachable:
			refusals = append(refusals, refuse(WrongState, "the agent of %s runs, but has no key in the DCS", name))
		case leads || slices.Contains(needed, name):
			refusals = append(refusals, refuse(WrongState, "the agent of %s does not answer: %s", name, a.Problem).
				hinted("start it, or wait until its key has expired"))
		case !slices.Contains(stopped, name):
			silent = append(silent, name)
		}
	}
	if err := checkAllAnswer(ctx, silent); err != nil {
		refusals = append(refusals, err)
	}
	return members, refusals
}

// checkSwitch refuses unless each member can switch its data directory, or is known to be stopped.
func (c *Cluster) checkSwitch(ctx context.Context, keys *dcs.Cluster, stopped []string) ([]switchMember, error) {
	if err := checkClusterAtRest(keys); err != nil {
		return nil, err
	}
	members, refusals := c.pollMembers(ctx, keys, stopped, nil)
	if len(refusals) > 0 {
		return nil, refusals[0]
	}
	for i, m := range members {
		var err error
		if members[i].has, err = c.inventoryOf(ctx, m.Member); err != nil {
			return nil, err
		}
	}
	return members, nil
}

// requestKey is the key in the DCS by which a command asks the leader for a switch.
type requestKey struct {
	command, name string
	read          func(*dcs.Cluster) (id string, version dcs.Version) // zero without a request
	isPending     func(*dcs.Cluster) bool                             // there is one, and it is not void
	isCommitted   func(keys *dcs.Cluster, id string) bool
	withdraw      func(*dcs.Client, context.Context, dcs.Version) error
}

// afterSwitchError is an error after which the cluster may have its new data.
type afterSwitchError struct{ error }

func (e *afterSwitchError) Unwrap() error { return e.error }

func (k requestKey) outcomeUnknown(err error) error {
	return &afterSwitchError{withHint(err, "the switch may still take place: tanistctl list and explain show whether "+
		"it has, and tanistctl "+k.command+" --cancel withdraws the request if not")}
}

// changedMeanwhile is the refusal after a conflict with another write.
func changedMeanwhile() error {
	return refuse(Conflict, "the cluster has changed meanwhile").hinted("check tanistctl list, and repeat the command")
}

func mayRepeat(err error) error { return withHint(err, "repeat the command, which is safe") }

// writeKeys makes a conditional write, and waits for its outcome even if ctx ends. unknown adds
// the advice to an error after which the write may still be applied.
func writeKeys(ctx context.Context, write func(context.Context) error, unknown func(error) error) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), storeTimeout)
	defer cancel()
	if err := write(ctx); errors.Is(err, dcs.ErrConflict) {
		return changedMeanwhile()
	} else if err != nil {
		return unknown(err)
	}
	return nil
}

// requestSwitch writes the request with that ID, and waits until the leader has committed it. If
// the request has become void, or ctx ends first, it is withdrawn, and both results are zero. watch
// sees each read of the DCS meanwhile.
func (c *Cluster) requestSwitch(
	ctx context.Context, k requestKey, id string, write func(context.Context) error, watch func(*dcs.Cluster),
) (isCommitted bool, err error) {
	if err := writeKeys(ctx, write, k.outcomeUnknown); err != nil {
		return false, err
	}
	_, _ = poll(ctx, switchPollInterval, noLimit, func() (bool, error) { // the next read shows the outcome
		keys, err := c.Keys(ctx)
		watch(&keys)
		return err == nil && !k.isPending(&keys), nil
	})
	keys, err := c.withdrawRequest(context.WithoutCancel(ctx), k, id)
	if err != nil {
		return false, k.outcomeUnknown(err)
	}
	return k.isCommitted(&keys, id), nil
}

// withdrawRequest deletes the request with that ID, or any if id is empty. It returns keys that no
// longer have it.
func (c *Cluster) withdrawRequest(ctx context.Context, k requestKey, id string) (dcs.Cluster, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*storeTimeout)
	defer cancel()
	for {
		keys, err := c.load(ctx)
		found, version := k.read(&keys)
		if err != nil || found == "" || id != "" && found != id {
			return keys, err
		}
		if err := k.withdraw(c.keys, ctx, version); err != nil && !errors.Is(err, dcs.ErrConflict) {
			return keys, err
		}
	}
}

// newData are those that a committed switch has given the cluster.
type newData struct {
	first    string   // the member that leads first
	standbys []string // they have the data too, and follow at once
	// runsOn reports whether the server that gave the answer has these data.
	runsOn func(*dcs.Cluster, ha.PeerAnswer) bool
	undone func(*dcs.Cluster) error // may be nil; it fails if the members have gone back
}

// awaitNewPrimary waits until the cluster accepts writes on its new data, and the standbys stream.
// It reports what a member waits for if that takes long.
func (c *Cluster) awaitNewPrimary(ctx context.Context, d newData, report reporter) error {
	leader, waitingFor, says, reportedAt := d.first, d.first, "", time.Now()
	done, err := poll(ctx, switchPollInterval, newPrimaryTimeout, func() (bool, error) {
		keys, err := c.Keys(ctx)
		if err != nil {
			return false, nil // the agents go on without us
		}
		if d.undone != nil && d.undone(&keys) != nil {
			return false, d.undone(&keys)
		}
		leader = cmp.Or(keys.LeaderName(), d.first)
		waitingFor, says = c.firstUnready(ctx, &keys, d)
		if waitingFor != "" && time.Since(reportedAt) > switchReportInterval {
			reportedAt = time.Now()
			report.printf(Step, waitingFor, "%s: %s", waitingFor, says)
		}
		return waitingFor == "", nil
	})
	switch {
	case errors.Is(err, ErrUpgradeUndone):
		return err
	case err != nil:
		report.printf(Warning, "", "the switch is committed, and the agents complete it by themselves; tanistctl list "+
			"shows how far they are")
		return &afterSwitchError{err}
	case !done && waitingFor != leader:
		report.printf(Warning, waitingFor, "%s does not stream yet: %s", waitingFor, says)
	case !done:
		err = fmt.Errorf("the cluster has switched its data, but %s is not the primary yet: %s", leader, says)
		return &afterSwitchError{withHint(err, "the agents keep trying; tanistctl explain shows why they fail, and "+
			"how to roll back")}
	}
	return nil
}

// firstUnready names the leader, or else one of the standbys, that does not work on d yet, with the
// reason that its agent gives.
func (c *Cluster) firstUnready(ctx context.Context, keys *dcs.Cluster, d newData) (name, says string) {
	leader := cmp.Or(keys.LeaderName(), d.first)
	for _, name := range append([]string{leader}, d.standbys...) {
		m, ok := memberNamed(*keys, name)
		if !ok {
			return name, "it has no member key"
		}
		a := c.client.Poll(ctx, []dcs.Member{m})[0]
		works := a.Writable && m.Data.Role == dcs.RolePrimary || name != leader && a.InRecovery && !a.NotStreaming
		if !works || !d.runsOn(keys, a) {
			return name, strings.TrimSpace(cmp.Or(a.Says, a.Problem))
		}
	}
	return "", ""
}

// adviseBackup says who takes the backup that a restore or a rollback calls for.
func adviseBackup(keys dcs.Cluster, report reporter) {
	if overview.InForce(keys).Backups.TakesBackups() {
		report.printf(Notice, "", "the leader takes a new backup now: tanistctl backup --status shows it")
		return
	}
	report.printf(Notice, "", "take a new backup: tanistctl backup also runs pgBackRest's stanza-upgrade if needed")
}
