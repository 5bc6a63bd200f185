package operate

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/cluster/keyfindings"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
	"github.com/tanist-ha/tanist/internal/upgrade"
)

// RollBackUpgradeOptions are the options of [Cluster.RollBackUpgrade].
type RollBackUpgradeOptions struct {
	// AssumeStopped is as in [RestoreOptions].
	AssumeStopped []string

	// Confirm, if set, is called before the cluster is changed. Its error ends the call. Progress
	// has told by then whose data are used, and what is lost.
	Confirm  func() error
	Progress func(Progress)
}

// RollBackUpgrade returns the cluster to the data that it had before the last [Cluster.Upgrade].
// Commits of the new version are not in those data; the directories that have them are kept until
// [Cluster.FinishUpgrade]. Members on which the new version has run are cloned. It works with or
// without a leader.
//
// If the member with the old data is lost before it has become the primary, call it again with that
// member in AssumeStopped. That undoes the rollback.
func (c *Cluster) RollBackUpgrade(ctx context.Context, o RollBackUpgradeOptions) error {
	id := c.newSwitchID()
	keys, plan, err := c.planUpgradeRollback(ctx, id, o.AssumeStopped)
	if err != nil {
		return err
	}
	report := reporter(o.Progress)
	plan.describe(keys, report)
	if o.Confirm != nil {
		if err := o.Confirm(); err != nil {
			return err
		}
		shown := plan
		if keys, plan, err = c.planUpgradeRollback(ctx, id, o.AssumeStopped); err != nil {
			return err
		}
		if plan.record.Member != shown.record.Member || plan.record.Undoes != shown.record.Undoes ||
			plan.hasRun != shown.hasRun {
			return changedMeanwhile()
		}
	}
	if keys.Leader != nil {
		err = c.commitUpgrade(ctx, &keys, dcs.UpgradeRequest{Upgrade: plan.record}, report)
	} else {
		err = c.putUpgrade(ctx, &keys, plan.record, keys.Member(plan.record.Member).Data.APIURL)
	}
	if err != nil {
		return err
	}
	if err := c.awaitVersion(ctx, plan.record, nil, report); err != nil {
		return err
	}
	adviseBackup(keys, report)
	return nil
}

// upgradeRollback is what RollBackUpgrade would do.
type upgradeRollback struct {
	record dcs.Upgrade
	hasRun bool     // the new version may have accepted writes
	intact []string // the members that have usable old data
	cloned []string

	unstartable []string // a sentence for each member on which the old version would fail
	dependents  dependents
}

// openUpgrade returns the last upgrade or rollback of the agents, or a refusal if there is none.
func (c *Cluster) openUpgrade(keys dcs.Cluster) (*dcs.Upgrade, error) {
	u := keys.CurrentUpgrade()
	if u == nil || u.ID == "" {
		return nil, refuse(WrongState, "cluster %s has not been upgraded with tanistctl upgrade", c.name).
			hinted("tanistctl upgrade --cancel withdraws an upgrade that is not committed yet")
	}
	return u, checkNoSwitchPending(&keys)
}

func (c *Cluster) planUpgradeRollback(
	ctx context.Context, id string, stopped []string,
) (keys dcs.Cluster, plan upgradeRollback, err error) {
	if keys, err = c.load(ctx); err != nil {
		return keys, plan, err
	}
	last, err := c.openUpgrade(keys)
	switch {
	case err != nil:
		return keys, plan, err
	case last.Rollback && (hasPrimaryRun(keys) || !slices.Contains(stopped, last.Member)):
		return keys, plan, refuse(AlreadyDone, "the last upgrade of cluster %s has already been rolled back", c.name)
	case last.Finished:
		return keys, plan, refuse(WrongState, "the upgrade was finished, so it can no longer be rolled back")
	}
	members, err := c.checkSwitch(ctx, &keys, stopped)
	if err != nil {
		return keys, plan, err
	}
	plan.hasRun = keys.LedSinceUpgrade() && !last.Rollback
	plan.dependents = c.findDependents(ctx, &keys, members)
	first, best := "", 0
	for _, m := range members {
		s, err := c.askUpgrade(ctx, m.Member, http.MethodGet, fmt.Sprint("?major=", last.Former.Major), nil)
		if err != nil {
			return keys, plan, err
		}
		if s.Unstartable != "" {
			plan.unstartable = append(plan.unstartable, m.Name+" would not start: "+s.Unstartable)
		}
		if !hasOldData(keys, s) {
			plan.cloned = append(plan.cloned, m.Name)
			continue
		}
		plan.intact = append(plan.intact, m.Name)
		if rank := rankForRollback(keys, m); rank > best {
			first, best = m.Name, rank
		}
	}
	if first == "" {
		return keys, plan, noOldData(keys)
	}
	sync := overview.InForce(keys).Sync
	if n := len(plan.unstartable); n > 0 && n >= len(members)-1 && sync.On() && sync.Strict { // no commits
		return keys, plan, refuse(Unsafe, "after a rollback, %s", strings.Join(plan.unstartable, "; ")).
			hinted("install what is missing, change the setting, or turn synchronous_mode_strict off")
	}
	if plan.record = keys.Reversed(id, first); first == last.Member {
		plan.record.Checkpoint, plan.hasRun = last.Former.Checkpoint, len(plan.cloned) > 0 && plan.hasRun
	}
	return keys, plan, nil
}

// hasPrimaryRun reports whether a member has been the primary since the last upgrade or rollback.
func hasPrimaryRun(keys dcs.Cluster) bool {
	return keys.Leader != nil || keys.Status.Leader != "" || len(keys.History) > 0
}

// rankForRollback orders the members with old data. It is 0 for one that may be missing commits,
// such as a member that was down during the upgrade.
func rankForRollback(keys dcs.Cluster, m switchMember) int {
	switch last, events := keys.Upgrade, keys.Events; {
	case last.Rollback: // the member with the old data is lost, and the last primary has the others
		if len(events) > 0 && events[len(events)-1].Leader == m.Name {
			return 1
		}
	case m.Name == last.Member: // it has the unlogged tables too
		return 3
	case m.Name == last.Keeper: // it publishes nofailover until the rollback
		return 2
	case m.mayLead() && slices.Contains(strings.Split(last.Linked, ","), m.Name):
		return 1
	}
	return 0
}

// hasOldData reports whether a member can run the old version again. Linked data count only without
// a leader, which could start the new version at any moment.
func hasOldData(keys dcs.Cluster, s upgrade.Status) bool {
	last := keys.Upgrade
	return s.SystemID == last.Former.SystemID || keys.Leader == nil && s.Unstarted && s.Local.ID == last.ID
}

func noOldData(keys dcs.Cluster) error {
	hint := "restore a backup of the old version by hand, as docs/reference/backups.md describes"
	if keeper := keys.Upgrade.Keeper; keeper != "" && keys.Member(keeper) == nil {
		hint = "start the agent of " + keeper + ", or " + hint
	}
	return refuse(NoCandidate, "no member that answers has usable data of PostgreSQL %d with all commits",
		keys.Upgrade.Former.Major).hinted(hint)
}

func (p upgradeRollback) describe(keys dcs.Cluster, report reporter) {
	u := p.record
	report.printf(Step, u.Member, "The cluster returns to the data of PostgreSQL %d on %s, which have all commits "+
		"from before the switch to %d.", u.Major, u.Member, u.Former.Major)
	if p.hasRun {
		report.printf(Warning, "", "everything that was written on PostgreSQL %d will be lost", u.Former.Major)
		p.dependents.warnOfDiscardedWAL(standbysStop, report)
	}
	if u.Checkpoint == 0 {
		report.printf(Warning, "", "unlogged tables will be empty")
	}
	for _, why := range p.unstartable {
		report.printf(Warning, "", "%s", why)
	}
	if len(p.cloned) > 0 {
		report.printf(Notice, "", "%s will be cloned, and will keep the present data until tanistctl upgrade --finish",
			strings.Join(p.cloned, " and "))
	}
	if sync := overview.InForce(keys).Sync; sync.On() && sync.Strict && len(p.intact) == 1 {
		report.printf(Warning, "", "in strict synchronous mode, commits will wait until a standby is cloned")
	}
}

// FinishUpgrade ends the way back from the last upgrade. The keeper is cloned, and all members
// delete the data directories that upgrades and rollbacks have put aside. The cluster must have a
// primary. It is safe to repeat. confirmation may be nil, and its error ends the call.
func (c *Cluster) FinishUpgrade(ctx context.Context, confirmation func() error, progress func(Progress)) error {
	seen, err := c.checkFinish(ctx)
	if err == nil {
		if keyfindings.UpgradeLacksBackup(&seen) {
			reporter(progress).printf(Warning, "", "the cluster has not completed a backup of PostgreSQL %d: unless "+
				"you have taken one yourself, no commit since the upgrade can be restored", seen.Upgrade.Major)
		}
		err = confirm(confirmation)
	}
	if err != nil {
		return err
	}
	keys, err := c.checkFinish(ctx)
	if err != nil {
		return err
	}
	if keys.Upgrade.ID != seen.Upgrade.ID {
		return changedMeanwhile()
	}
	if !keys.Upgrade.Finished {
		write := func(ctx context.Context) error { return c.keys.FinishUpgrade(ctx, &keys) }
		if err := writeKeys(ctx, write, mayRepeat); err != nil {
			return err
		}
	}
	return memberWork{name: "delete the old data", report: progress, do: func(m dcs.Member) (result, error) {
		return c.removeOldVersion(ctx, keys.Upgrade, m)
	}}.run(ctx, keys.Members)
}

// checkFinish refuses unless the cluster works on the data that would stay.
func (c *Cluster) checkFinish(ctx context.Context) (dcs.Cluster, error) {
	keys, err := c.load(ctx)
	if err == nil {
		_, err = c.openUpgrade(keys)
	}
	if err != nil {
		return keys, err
	}
	if err := checkClusterAtRest(&keys); err != nil {
		return keys, err
	}
	d := newData{first: keys.Upgrade.Member, runsOn: hasClusterVersion}
	if name, says := c.firstUnready(ctx, &keys, d); name != "" || keys.Leader == nil {
		return keys, refuse(Unsafe, "cluster %s has no primary, so its old data may still be needed: %s", c.name, says)
	}
	return keys, nil
}

// removeOldVersion waits until the member has put its old data aside, and has it delete them.
func (c *Cluster) removeOldVersion(ctx context.Context, u *dcs.Upgrade, m dcs.Member) (result, error) {
	hasSwitched, err := poll(ctx, switchPollInterval, newPrimaryTimeout, func() (bool, error) {
		s, err := c.askUpgrade(ctx, m, http.MethodGet, "", nil)
		return s.SystemID != u.Former.SystemID, err
	})
	if err == nil && !hasSwitched {
		err = withHint(errors.New("it has not switched its data directory"), "tanistctl explain says why")
	}
	if err == nil {
		_, err = c.askUpgrade(ctx, m, http.MethodDelete, "?former=1", nil)
	}
	text := "no old data directory is left on " + m.Name
	if m.Name == u.Keeper {
		text += "; it is cloned from the primary, and tanistctl list shows how far that is"
	}
	return result{Done, text}, err
}
