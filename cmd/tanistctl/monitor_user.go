package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/tanist-ha/tanist/internal/hinted"
	"github.com/tanist-ha/tanist/operate"
)

func (a *app) monitorUserCommand() *cobra.Command {
	var o operate.MonitorUserOptions
	var force bool
	cmd := &cobra.Command{
		Use:   "monitor-user [OPTIONS] [CLUSTER]",
		Short: "Create the REST API's read-only user, and print its password",
		Long: `Creates the user with which routers and monitoring tools read the REST API of all members. It cannot send
commands. The password is generated, and printed only once: the dynamic configuration stores its hash.
Run the command again to replace the password.`,
		Example: `  tanistctl monitor-user
  tanistctl monitor-user --username grafana --force > password
  tanistctl edit-config -s tanist.monitor=null   # removes the user`,
		Args:              asUsageError(cobra.MaximumNArgs(1)),
		ValidArgsFunction: a.completeClusters(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.setMonitorUser(cmd.Context(), args, o, force)
		},
	}
	cmd.Flags().StringVar(&o.Username, "username", "", "the user's `NAME`; by default the current one, or monitor")
	cmd.Flags().BoolVar(&force, "force", false, "replace an existing password")
	return cmd
}

// setMonitorUser asks no question and prints only the password, so that its output can be captured.
func (a *app) setMonitorUser(ctx context.Context, args []string, o operate.MonitorUserOptions, force bool) error {
	scope, _, err := a.loadFromArgs(ctx, args)
	if err != nil {
		return err
	}
	cluster, err := a.cluster(ctx, scope)
	if err != nil {
		return err
	}
	o.Confirm = func() error {
		if force {
			return nil
		}
		return hinted.Wrap(
			fmt.Errorf("cluster %s already has a monitor user", scope),
			"--force replaces its password, which locks out the routers and tools that use the current one",
		)
	}
	o.Progress = func(p operate.Progress) {
		if p.Kind == operate.Done {
			fmt.Fprintln(a.err, p.Message)
			return
		}
		a.printProgress(p)
	}
	password, err := cluster.SetMonitorUser(ctx, o)
	if err == nil {
		_, err = fmt.Fprintln(a.out, password)
	}
	return err
}
