package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/tanist-ha/tanist/operate"
)

func (a *app) reloadCommand() *cobra.Command {
	want := selection{action: "reload", role: anyRole}
	cmd := &cobra.Command{
		Use:   "reload [OPTIONS] [CLUSTER] [MEMBER]...",
		Short: "Reload the configuration files of members",
		Long: "Does what SIGHUP does to an agent, on all members or on those that are named. " +
			"What the cluster shares is changed with edit-config,\n" +
			"and needs no reload.",
		Example: `  tanistctl reload
  tanistctl reload batman node1 node2 --force`,
		ValidArgsFunction: a.completeClusterThenMembers,
		RunE:              func(cmd *cobra.Command, args []string) error { return a.reload(cmd.Context(), args, want) },
	}
	want.role.addFlag(cmd, "only members with this role")
	cmd.Flags().BoolVar(&want.force, "force", false, "ask nothing")
	return cmd
}

func (a *app) reload(ctx context.Context, args []string, want selection) error {
	cluster, names, err := a.loadAndConfirmMembers(ctx, args, want)
	if err != nil {
		return err
	}
	return reported(cluster.Reload(ctx, operate.MemberOptions{Members: names, Progress: a.printUnmarked}))
}
