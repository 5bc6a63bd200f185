package operate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/hinted"
	"github.com/tanist-ha/tanist/internal/upgrade"
)

// UpgradeOptions are the options of [Cluster.Upgrade] and [Cluster.PlanUpgrade].
type UpgradeOptions struct {
	Major int // the new version, such as 17
	// Keeper is the standby that stays on its old data as the way back. By default one is chosen.
	Keeper string
	// NoKeeper upgrades all members. There is then no way back once the new version has started.
	NoKeeper bool
	// Timeout is how long the primary may be down before the members return to the old version. By
	// default it is five times the estimate, and at least two minutes.
	Timeout time.Duration
	// DropSlots accepts the loss of logical replication slots that pg_upgrade cannot keep.
	DropSlots bool
	// SameArchive accepts WAL archive commands that are not known to keep the versions apart.
	SameArchive bool
	// AssumeStopped is as in [RestoreOptions]. Those members are cloned when they come back.
	AssumeStopped []string

	// Confirm, if set, is called when the checks have passed and the cluster is still unchanged.
	// Its error ends the call.
	Confirm  func(UpgradePlan) error
	Progress func(Progress)
}

// UpgradePlan is what an upgrade is about to do.
type UpgradePlan struct {
	From, To int
	Leader   string   // runs pg_upgrade, and stays the leader
	Standbys []string // link their own files, and follow at once
	Keeper   string   // stays stopped on its old data; empty if no member does
	// Downtime estimates how long writes are held, and Timeout is when the members give up.
	Downtime, Timeout time.Duration
	Notes             []string // what the operator must know, or do afterwards
}

// ErrUpgradeUndone is wrapped by the error of an upgrade that the members have begun and given up.
// They return to the old version by themselves, with all commits.
var ErrUpgradeUndone = errors.New("the upgrade has failed, and the cluster stays on the old version")

// PlanUpgrade makes all checks of [Cluster.Upgrade] while the cluster serves, and changes nothing.
// If there are several refusals, the error joins them.
func (c *Cluster) PlanUpgrade(ctx context.Context, o UpgradeOptions) (UpgradePlan, error) {
	check := c.newUpgradeCheck(o)
	defer check.discard(ctx)
	err := check.run(ctx)
	return check.plan, err
}

// Upgrade takes the whole cluster to another major version of PostgreSQL. After the checks and
// Confirm, the leader stops and runs pg_upgrade --link, and the standbys link their own files. It
// returns when the new primary runs, its standbys stream, and the statistics are rebuilt.
//
// Once the leader has been asked, the agents complete the upgrade or return to the old version by
// themselves. If ctx ends before they have committed it, the request is withdrawn. The keeper stays
// on its old data, for [Cluster.RollBackUpgrade], until [Cluster.FinishUpgrade].
func (c *Cluster) Upgrade(ctx context.Context, o UpgradeOptions) error {
	check := c.newUpgradeCheck(o)
	defer check.discard(ctx)
	err := check.run(ctx)
	if err == nil && o.Confirm != nil {
		err = o.Confirm(check.plan)
	}
	if err != nil {
		return err
	}
	keys, request, err := check.request(ctx)
	if err != nil {
		return err
	}
	report := reporter(o.Progress)
	if err := c.commitUpgrade(ctx, &keys, request, report); err != nil {
		return err
	}
	if err := c.awaitVersion(ctx, request.Upgrade, request.Linking, report); err != nil {
		return err
	}
	c.reportLateWarnings(ctx, *keys.Member(request.Upgrade.Member), check.plan, report)
	c.awaitStatistics(ctx, *keys.Member(request.Upgrade.Member), report)
	return nil
}

var upgradeRequests = requestKey{
	command: "upgrade", name: "major upgrade", withdraw: (*dcs.Client).WithdrawUpgrade,
	read: func(keys *dcs.Cluster) (string, dcs.Version) {
		r := cmp.Or(keys.UpgradeRequest, &dcs.UpgradeRequest{})
		return r.Upgrade.ID, r.Version
	},
	isPending: func(keys *dcs.Cluster) bool { return keys.PendingUpgrade() != nil },
	isCommitted: func(keys *dcs.Cluster, id string) bool {
		return keys.Upgrade != nil && (keys.Upgrade.ID == id || keys.Upgrade.Undoes == id)
	},
}

// commitUpgrade has the leader commit r, and reports the members' steps meanwhile.
func (c *Cluster) commitUpgrade(ctx context.Context, prev *dcs.Cluster, r dcs.UpgradeRequest, report reporter) error {
	report.printf(Step, prev.LeaderName(), "%s: stopping PostgreSQL", prev.LeaderName())
	id, problem, steps := r.Upgrade.ID, "", map[string]dcs.UpgradeStep{}
	write := func(ctx context.Context) error { return c.keys.RequestUpgrade(ctx, prev, r) }
	isCommitted, err := c.requestSwitch(ctx, upgradeRequests, id, write, func(keys *dcs.Cluster) {
		for _, m := range keys.Members {
			p := keys.UpgradeProgress(id, m.Name)
			if text := describeUpgradeStep(&r, m.Name, p.Step); text != "" && steps[m.Name] != p.Step {
				report.printf(Step, m.Name, "%s: %s", m.Name, text)
			}
			steps[m.Name], problem = p.Step, cmp.Or(problem, p.Problem)
		}
	})
	if isCommitted || err != nil {
		return err
	}
	problem = cmp.Or(problem, "the leader, its agent or the configuration has changed, or the request was withdrawn")
	if r.Upgrade.Rollback {
		return cmp.Or(ctx.Err(), error(refuse(Conflict, "%s", problem).hinted("repeat the command")))
	}
	return upgradeUndone(ctx, problem)
}

func upgradeUndone(ctx context.Context, problem string) error {
	if ctx.Err() != nil {
		return fmt.Errorf("%w: %w", ErrUpgradeUndone, ctx.Err())
	}
	reason, hint := hinted.Split(problem)
	return withHint(fmt.Errorf("%w: %s", ErrUpgradeUndone, reason),
		cmp.Or(hint, "the members start the old version by themselves; repeat the command when the cause is fixed"))
}

func describeUpgradeStep(r *dcs.UpgradeRequest, name string, step dcs.UpgradeStep) string {
	switch leads := name == r.Upgrade.Member; {
	case step == dcs.UpgradeStopped && leads:
		return "running pg_upgrade"
	case step == dcs.UpgradeStopped:
		return "has all WAL of the old version"
	case step == dcs.UpgradeBuilt && leads:
		return "pg_upgrade is complete"
	case step == dcs.UpgradeBuilt:
		return "has linked its files"
	}
	return ""
}

// awaitVersion waits until the cluster accepts writes on the data of u, and the standbys stream.
func (c *Cluster) awaitVersion(ctx context.Context, u dcs.Upgrade, standbys []string, report reporter) error {
	report.printf(Step, u.Member, "%s: starting PostgreSQL %d", u.Member, u.Major)
	d := newData{first: u.Member, standbys: standbys, runsOn: hasClusterVersion}
	d.undone = func(keys *dcs.Cluster) error {
		if now := keys.Upgrade; now != nil && now.Undoes == u.ID {
			return upgradeUndone(ctx, cmp.Or(now.Cause, "it was rolled back"))
		}
		return nil
	}
	return c.awaitNewPrimary(ctx, d, report)
}

func hasClusterVersion(keys *dcs.Cluster, a ha.PeerAnswer) bool {
	return keys.Initialize != nil && a.SystemID == keys.Initialize.SystemID && a.Position.LSN != 0
}

// reportLateWarnings passes on the warnings of pg_upgrade that its check has not given.
func (c *Cluster) reportLateWarnings(ctx context.Context, leader dcs.Member, plan UpgradePlan, report reporter) {
	status, err := c.askUpgrade(ctx, leader, http.MethodGet, "", nil)
	if err != nil {
		report.printf(Warning, leader.Name, "look for warnings of pg_upgrade in the log of %s: %v", leader.Name, err)
	}
	for _, text := range status.Local.Warnings {
		if !slices.Contains(plan.Notes, text) {
			report.printf(Warning, leader.Name, "%s", text)
		}
	}
}

// awaitStatistics follows the work that the new primary has begun by itself. Clients work by then,
// so a failure is only a warning.
func (c *Cluster) awaitStatistics(ctx context.Context, leader dcs.Member, report reporter) {
	const lateStart = 10 * time.Second
	report.printf(Step, leader.Name, "%s: accepts writes; rebuilding the planner's statistics", leader.Name)
	began := time.Now()
	_, err := poll(ctx, switchPollInterval, noLimit, func() (bool, error) {
		status, err := c.askUpgrade(ctx, leader, http.MethodGet, "", nil)
		switch work := status.Statistics; {
		case err != nil:
			return false, err
		case work.State == upgrade.Failed:
			return false, errors.New(work.Problem)
		case work.State == "" && time.Since(began) > lateStart:
			return false, errors.New("the work has not begun")
		}
		return status.Statistics.State == upgrade.Done, nil
	})
	if err != nil && ctx.Err() == nil {
		report.printf(Warning, leader.Name, "the statistics are incomplete: %v; if the primary has changed or was "+
			"restarted, it resumes the work, and otherwise run vacuumdb --all --analyze-only on it", err)
	}
}

// CancelUpgrade withdraws an upgrade or a rollback that the leader has not committed yet, and ends
// the members' checks. The members then start the version that they had.
func (c *Cluster) CancelUpgrade(ctx context.Context, progress func(Progress)) error {
	keys, err := c.withdrawRequest(ctx, upgradeRequests, "")
	if err != nil {
		return err
	}
	if u := keys.CurrentUpgrade(); u != nil && u.ID != "" && !u.Finished {
		reporter(progress).printf(Notice, "", "the switch to PostgreSQL %d is committed, and is not undone", u.Major)
	}
	return memberWork{name: "cancel the upgrade", report: progress, do: func(m dcs.Member) (result, error) {
		_, err := c.askUpgrade(ctx, m, http.MethodDelete, "", nil)
		return result{Done, "no upgrade is pending on " + m.Name}, err
	}}.run(ctx, keys.Members)
}
