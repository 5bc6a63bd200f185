package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/tanist-ha/tanist/operate"
)

func (a *app) removeMemberCommand() *cobra.Command {
	var force bool
	cmd := &cobra.Command{
		Use:   "remove-member [OPTIONS] [CLUSTER] MEMBER",
		Short: "Remove a member that will not come back",
		Long: `Removes a member or witness from the embedded etcd, drops its replication slot on all members, and clears
the finding that it is gone. Stop its agent first: a running member or the leader cannot be removed.
Its data is not touched. If the command is interrupted, run it again.`,
		Example: `  tanistctl remove-member node4
  tanistctl remove-member batman node4 --force`,
		Args:              asUsageError(cobra.RangeArgs(1, 2)),
		ValidArgsFunction: a.completeClusters(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			last := len(args) - 1
			scope, err := a.scope(args[:last])
			if err != nil {
				return err
			}
			return a.removeMember(cmd.Context(), scope, args[last], force)
		},
	}
	cmd.Flags().BoolVar(&force, "force", false, "do not ask for confirmation")
	return cmd
}

func (a *app) removeMember(ctx context.Context, scope, name string, force bool) error {
	cluster, err := a.cluster(ctx, scope)
	if err != nil {
		return err
	}
	o := operate.RemoveMemberOptions{Member: name, Progress: a.printUnstamped}
	if !force {
		o.Confirm = func() error {
			yes, err := a.confirm(ctx, fmt.Sprintf("Remove %s from cluster %s permanently, and release the WAL "+
				"retained for it?",
				name, scope))
			if err == nil && !yes {
				return errAborted
			}
			return err
		}
	}
	return cluster.RemoveMember(ctx, o)
}
