package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/tanist-ha/tanist/internal/pg/hba"
	"github.com/tanist-ha/tanist/operate"
)

// hbaOptions holds the options of the commands below hba. The arguments are the words of a rule, so
// the cluster is an option.
type hbaOptions struct {
	cluster, after string
	skipLoginTest  bool
}

func (a *app) hbaCommand() *cobra.Command {
	var o hbaOptions
	cmd := &cobra.Command{
		Use:   "hba",
		Short: "Show or change the pg_hba.conf rules of all members",
		Long: `Shows or changes postgresql.pg_hba in the dynamic configuration. A change is undone
if PostgreSQL rejects it, or if it keeps a member from connecting to another one, or the superuser
from connecting locally.

If the dynamic configuration has no rules yet, the first change copies them from the members'
pg_hba.conf.`,
		Example: `  tanistctl hba list
  tanistctl hba add hostssl app app 10.1.0.0/16 scram-sha-256
  tanistctl hba remove hostssl app app 10.1.0.0/16 scram-sha-256`,
		Args: asUsageError(func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				return unknownCommandError(cmd, args[0])
			}
			return nil
		}),
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	list := &cobra.Command{
		Use: "list [OPTIONS]", Short: "Print the rules in their order", Args: asUsageError(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error { return a.listRules(cmd.Context(), o) },
	}
	add := &cobra.Command{
		Use:   "add [OPTIONS] RULE",
		Short: "Add a rule at the top, since PostgreSQL uses the first rule that matches",
		Args:  asUsageError(cobra.MinimumNArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.changeRules(cmd.Context(), o, args, (*operate.Cluster).AddHBARule)
		},
	}
	add.Flags().StringVar(&o.after, "after", "", "add it below this `RULE` instead")
	remove := &cobra.Command{
		Use: "remove [OPTIONS] RULE", Short: "Remove a rule", Args: asUsageError(cobra.MinimumNArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.changeRules(cmd.Context(), o, args, (*operate.Cluster).RemoveHBARule)
		},
	}
	cmd.AddCommand(list, add, remove)
	for _, sub := range cmd.Commands() {
		sub.Flags().StringVar(&o.cluster, "cluster", "", "the `CLUSTER`, if it is not the configured one")
	}
	addLoginTestFlag(add, &o.skipLoginTest)
	addLoginTestFlag(remove, &o.skipLoginTest)
	return cmd
}

func addLoginTestFlag(cmd *cobra.Command, skip *bool) {
	cmd.Flags().BoolVar(skip, "no-login-test", false, "keep new pg_hba.conf rules even if they lock a member out")
}

func (a *app) listRules(ctx context.Context, o hbaOptions) error {
	cluster, err := a.clusterInStore(ctx, []string{o.cluster})
	if err != nil {
		return err
	}
	rules, err := cluster.HBARules(ctx, a.printProgress)
	for _, rule := range rules {
		fmt.Fprintln(a.out, rule)
	}
	return err
}

func (a *app) changeRules(
	ctx context.Context, o hbaOptions, words []string,
	change func(*operate.Cluster, context.Context, operate.HBARuleOptions) error,
) error {
	cluster, err := a.existingCluster(ctx, []string{o.cluster})
	if err != nil {
		return err
	}
	ctx, release := untilHangup(ctx) // untested access rules must be undone
	defer release()
	isShown := false
	showOnce := func(before, after []byte) error { // a change is repeated after a concurrent one
		if isShown {
			return nil
		}
		isShown = true
		return a.printConfigChange(before, after)
	}
	return change(cluster, ctx, operate.HBARuleOptions{
		Rule: hba.Join(words), After: o.after, SkipLoginTest: o.skipLoginTest,
		Confirm: showOnce, Progress: a.printUnmarked,
	})
}
