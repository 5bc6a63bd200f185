package main

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/tanist-ha/tanist/dcs"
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
	c, members, client, err := a.loadAndConfirmMembers(ctx, args, want)
	if err != nil {
		return err
	}
	return a.forEachMember(ctx, members, "reload", func(m dcs.Member) (string, error) {
		changed, err := client.ForMember(m.Name).Operator().Reload(ctx, m.Data.APIURL)
		if !changed {
			return "No changes to apply on member " + m.Name, err
		}
		return fmt.Sprintf("Reload request received for member %s and will be processed within %.0f seconds",
			m.Name, a.loopWait(c).Seconds()), err
	})
}

// loopWait returns the cluster's loop_wait. Members see a change in the store within that time.
func (a *app) loopWait(c dcs.Cluster) time.Duration {
	if c.Config != nil && a.cfg != nil {
		if s, err := a.cfg.Dynamic(c.Config.Raw); err == nil {
			return s.LoopWait
		}
	}
	return 10 * time.Second
}
