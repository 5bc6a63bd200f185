package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/tanist-ha/tanist/operate"
)

type upgradeOptions struct {
	operate.UpgradeOptions
	check, rollback, finish, cancel, force bool
}

func (a *app) upgradeCommand() *cobra.Command {
	var o upgradeOptions
	cmd := &cobra.Command{
		Use:   "upgrade [OPTIONS] [CLUSTER]",
		Short: "Upgrade the cluster to a new major version of PostgreSQL",
		Long: `All members check the upgrade while the cluster runs. The command then shows its plan, and asks.
Only then does the primary stop and run pg_upgrade --link. The standbys link their own files, and are not cloned.
After any failure before the new version has started, the members return to the old version by themselves.

One standby stays stopped on its old data. --rollback returns to those data, and loses all later commits.
--finish clones that standby from the primary, and deletes the old data directories.

Install the new version and your extensions on all members first. docs/major-upgrade.md has the details.`,
		Example: `  tanistctl upgrade --new-version 17 --check
  tanistctl upgrade --new-version 17
  tanistctl upgrade --finish`,
		Args:              asUsageError(cobra.MaximumNArgs(1)),
		ValidArgsFunction: a.completeClusters(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := o.checkFlags(cmd); err != nil {
				return &usageError{cmd, err}
			}
			return a.upgrade(cmd.Context(), args, o)
		},
	}
	f := cmd.Flags()
	f.IntVar(&o.Major, "new-version", 0, "the major version `N` to upgrade to")
	f.BoolVar(&o.check, "check", false, "only run the checks, and show the plan")
	f.StringVar(&o.Keeper, "keeper", "", "`NAME` of the standby that keeps its old data; by default one is chosen")
	f.BoolVar(&o.NoKeeper, "no-rollback", false,
		"upgrade all members; no rollback is possible once the new version has started")
	f.Var((*duration)(&o.Timeout), "timeout",
		"return to the old version after this much downtime; by default five times the estimate, at least 2m")
	f.BoolVar(&o.DropSlots, "allow-slot-loss", false, "accept the loss of logical slots that pg_upgrade cannot keep")
	f.BoolVar(&o.SameArchive, "same-archive", false,
		"accept a WAL archive in which the files of the old and the new version may collide")
	f.StringSliceVar(&o.AssumeStopped, "assume-stopped", nil,
		"assume that PostgreSQL on member `NAME` is stopped, although its agent does not answer; verify that first")
	f.BoolVar(&o.rollback, "rollback", false, "return to the data from before the last upgrade")
	f.BoolVar(&o.finish, "finish", false, "delete the old data directories, after which no rollback is possible")
	f.BoolVar(&o.cancel, "cancel", false, "withdraw an upgrade or a rollback that is not committed yet")
	f.BoolVar(&o.force, "force", false, "do not ask for confirmation; the checks still apply")
	_ = cmd.RegisterFlagCompletionFunc("keeper", a.completeMembers) // the flag exists
	return cmd
}

// checkFlags rejects options that do not go together.
func (o upgradeOptions) checkFlags(cmd *cobra.Command) error {
	switch {
	case o.cancel:
		return onlyFlags(cmd, "--cancel", "cancel")
	case o.finish:
		return onlyFlags(cmd, "--finish", "finish force")
	case o.rollback:
		return onlyFlags(cmd, "--rollback", "rollback force assume-stopped")
	case o.Major <= 0:
		return errors.New("give --new-version, --rollback, --finish or --cancel")
	case o.NoKeeper && o.Keeper != "":
		return errors.New("--keeper cannot be used with --no-rollback")
	}
	return nil
}

func (a *app) upgrade(ctx context.Context, args []string, o upgradeOptions) error {
	cluster, err := a.existingCluster(ctx, args)
	if err != nil {
		return err
	}
	switch o.Progress = a.printUnmarked; {
	case o.cancel:
		err = cluster.CancelUpgrade(ctx, a.printUnmarked)
	case o.finish:
		const question = "Delete the data of the other version on all members? A rollback is impossible afterwards."
		err = cluster.FinishUpgrade(ctx, a.confirmation(ctx, o.force, question), a.printUnmarked)
	case o.rollback:
		err = a.rollBackUpgrade(ctx, cluster, o)
	case o.check:
		var plan operate.UpgradePlan
		if plan, err = cluster.PlanUpgrade(ctx, o.UpgradeOptions); err == nil {
			a.printUpgradePlan(plan)
			fmt.Fprintln(a.out, "The checks have passed. Nothing was changed.")
		}
	default:
		err = a.upgradeCluster(ctx, cluster, o)
	}
	return a.reportRefusals(reported(err))
}

// reportRefusals prints each of several refusals with its own hint.
func (a *app) reportRefusals(err error) error {
	if no, ok := errors.AsType[*operate.Refusal](err); ok && no.Kind == operate.AlreadyDone {
		fmt.Fprintf(a.out, "Nothing to do: %s\n", no.Reason)
		return nil
	}
	joined, ok := err.(interface{ Unwrap() []error }) //nolint:errorlint // only the outermost list is wanted
	if !ok || len(joined.Unwrap()) < 2 || errors.Is(err, operate.ErrUpgradeUndone) {
		return err
	}
	for _, each := range joined.Unwrap() {
		fmt.Fprintf(a.err, "Error: %v\n", each)
		if hint := operate.Hint(each); hint != "" {
			fmt.Fprintf(a.err, "Hint: %s\n", hint)
		}
	}
	return errReported
}

func (a *app) upgradeCluster(ctx context.Context, cluster *operate.Cluster, o upgradeOptions) error {
	var plan operate.UpgradePlan
	o.Confirm = func(p operate.UpgradePlan) error {
		plan = p
		a.printUpgradePlan(p)
		if ask := a.confirmation(ctx, o.force, "Stop the primary, and upgrade now?"); ask != nil {
			return ask()
		}
		return nil
	}
	if err := cluster.Upgrade(ctx, o.UpgradeOptions); err != nil {
		return err
	}
	fmt.Fprintf(a.out, "Success: cluster %s runs on PostgreSQL %d.\n", cluster.Name(), plan.To)
	for _, note := range plan.Notes {
		fmt.Fprintln(a.out, "*", note)
	}
	if plan.Keeper == "" {
		fmt.Fprintln(a.out, "* tanistctl upgrade --finish deletes what is left of the old data directories.")
	} else {
		fmt.Fprintf(a.out, "* %s stays stopped on its old data. tanistctl upgrade --finish clones it from the "+
			"primary, and --rollback returns to those data.\n", plan.Keeper)
	}
	return nil
}

func (a *app) printUpgradePlan(p operate.UpgradePlan) {
	fmt.Fprintf(a.out, "\nUpgrade from PostgreSQL %d to %d:\n  %s runs pg_upgrade --link, and stays the leader\n",
		p.From, p.To, p.Leader)
	for _, name := range p.Standbys {
		fmt.Fprintf(a.out, "  %s links its own files, and follows at once\n", name)
	}
	if p.Keeper != "" {
		fmt.Fprintf(a.out, "  %s keeps its old data for a rollback, and stays stopped until --finish\n", p.Keeper)
	} else {
		fmt.Fprintln(a.out, "  no member keeps its old data: no rollback is possible once the new version has started")
	}
	fmt.Fprintf(a.out, "Estimated downtime: %v. After %v, the members return to the old version.\n",
		p.Downtime.Round(time.Second), p.Timeout)
	for _, note := range p.Notes {
		fmt.Fprintln(a.out, "*", note)
	}
}

func (a *app) rollBackUpgrade(ctx context.Context, cluster *operate.Cluster, o upgradeOptions) error {
	err := cluster.RollBackUpgrade(ctx, operate.RollBackUpgradeOptions{
		AssumeStopped: o.AssumeStopped, Progress: a.printUnmarked,
		Confirm: a.confirmation(ctx, o.force, "Roll the upgrade back?"),
	})
	if err == nil {
		fmt.Fprintf(a.out, "Success: cluster %s runs on those data again.\n"+
			"The data of the other version are kept until tanistctl upgrade --finish.\n",
			cluster.Name())
	}
	return err
}
