package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/rest/restclient"
)

func (a *app) flushCommand() *cobra.Command {
	want := selection{action: "flush", role: anyRole}
	cmd := &cobra.Command{
		Use:   "flush [OPTIONS] [CLUSTER] [MEMBER]... {restart|switchover}",
		Short: "Withdraw what is scheduled: restarts of members, or the switchover of a cluster",
		Example: `  tanistctl flush switchover
  tanistctl flush batman node2 restart --force`,
		Args: asUsageError(func(_ *cobra.Command, args []string) error {
			if len(args) == 0 || args[len(args)-1] != "restart" && args[len(args)-1] != "switchover" {
				return errors.New("the last argument must be restart or switchover")
			}
			return nil
		}),
		ValidArgsFunction: func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
			names, directive := a.completeClusterThenMembers(cmd, args, typed)
			return append(names, "restart", "switchover"), directive
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			last := len(args) - 1
			if args[last] == "restart" {
				return a.flushRestarts(cmd.Context(), args[:last], want)
			}
			return a.flushSwitchover(cmd.Context(), args[:last])
		},
	}
	want.role.addFlag(cmd, "only restarts of members with this role")
	cmd.Flags().BoolVar(&want.force, "force", false, "ask nothing")
	return cmd
}

func (a *app) flushRestarts(ctx context.Context, args []string, want selection) error {
	_, members, client, err := a.loadAndConfirmMembers(ctx, args, want)
	if err != nil {
		return err
	}
	return a.forEachMember(ctx, members, "flush scheduled restart", func(m dcs.Member) (string, error) {
		if len(m.Data.ScheduledRestart) == 0 {
			return "No scheduled restart for member " + m.Name, nil
		}
		op := client.ForMember(m.Name).Operator()
		return "Success: flush scheduled restart for member " + m.Name, op.CancelRestart(ctx, m.Data.APIURL)
	})
}

// flushSwitchover asks one member after the other to withdraw the scheduled switchover. If none
// does, it deletes the request from the store itself.
func (a *app) flushSwitchover(ctx context.Context, args []string) error {
	scope, names, c, err := a.clusterAndMembers(ctx, args)
	if err != nil {
		return err
	}
	if len(names) > 0 {
		return refuse("A switchover concerns the whole cluster: name no members")
	}
	if c.Failover == nil || c.Failover.ScheduledAt == nil {
		fmt.Fprintln(a.out, "No pending scheduled switchover")
		return nil
	}
	client, err := a.restClient()
	if err != nil {
		return err
	}
	for _, m := range leaderFirst(c) {
		ctx, cancel := context.WithTimeout(ctx, storeTimeout)
		err := client.Operator(m.Data.APIURL).CancelSwitchover(ctx)
		cancel()
		var refused *restclient.Refusal
		switch {
		case err == nil:
			fmt.Fprintln(a.out, "Success: scheduled switchover deleted")
			return nil
		case !errors.As(err, &refused):
			fmt.Fprintf(a.err, "Warning: member %s is not accessible: %v\n", m.Name, err)
		case refused.Code == http.StatusNotFound || refused.Code == http.StatusConflict:
			fmt.Fprintf(a.out, "Failed: %s\n", refused.Reason)
			return errReported
		default:
			fmt.Fprintf(a.out, "Failed: member=%s, status_code=%d, (%s)\n", m.Name, refused.Code, refused.Reason)
		}
	}
	fmt.Fprintf(a.out, "%s Could not find any accessible member of cluster %s\n", a.timestamp(), scope)
	return a.clearFailover(ctx, scope, c.Failover.Version)
}

func (a *app) clearFailover(ctx context.Context, scope string, prev dcs.Version) error {
	store, err := a.keys(ctx, scope)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	if err := store.ClearFailover(ctx, prev); err != nil {
		return &hintedError{fmt.Errorf("withdraw the switchover: %w", err), "check with list whether it is still there"}
	}
	fmt.Fprintln(a.out, "Success: scheduled switchover deleted from the store")
	return nil
}
