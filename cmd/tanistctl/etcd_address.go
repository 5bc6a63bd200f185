package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tanist-ha/tanist/operate"
)

const sharedIDRisk = "If this host is a clone, the original must never run again: " +
	"two voters with one ID can cause split brain."

func (a *app) etcdAddressCommand() *cobra.Command {
	var o operate.EtcdAddressOptions
	cmd := &cobra.Command{
		Use:   "update-address",
		Short: "Register the new address of this host",
		Long: "Run it on the host that has moved, after restarting its agent or witness with the new addresses.\n" +
			"The member joins etcd again with a new ID. If etcd has no majority without it, it keeps its ID, " +
			"and the command asks first.\n" + sharedIDRisk,
		Args: asUsageError(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error { return a.updateEtcdAddress(cmd.Context(), o) },
	}
	cmd.Flags().BoolVar(&o.OnlyCopy, "force", false, "do not ask whether this host is the member's only copy")
	return cmd
}

func (a *app) updateEtcdAddress(ctx context.Context, o operate.EtcdAddressOptions) error {
	cfg, err := a.configuration()
	if err != nil {
		return err
	}
	if cfg.EmbedEtcd == nil {
		return errNoEmbeddedEtcd
	}
	cluster, err := a.cluster(ctx, cfg.Scope)
	if err != nil {
		return err
	}
	err = cluster.UpdateEtcdAddress(ctx, o)
	if no, ok := errors.AsType[*operate.Refusal](err); ok && no.Kind == operate.Unsafe {
		fmt.Fprintf(a.out, "Warning: %s.\n%s\n", no.Reason, sharedIDRisk)
		switch o.OnlyCopy, err = a.confirm(ctx, "Is this host the only copy of "+cfg.EmbedEtcd.Name+"?"); {
		case err != nil:
			return err
		case !o.OnlyCopy:
			return errors.New("aborted: nothing was changed")
		}
		err = cluster.UpdateEtcdAddress(ctx, o)
	}
	if err != nil {
		return err
	}
	fmt.Fprintf(a.out, "Success: the embedded etcd knows %s at %s\n"+
		"Update the host lists of your clients, and HAProxy's configuration.\n"+
		"Before a host that etcd recover has dropped starts again, put this address into its\n"+
		"embedetcd.initial_cluster, or it can cause split brain.\n",
		cfg.EmbedEtcd.Name, strings.Join(cfg.EmbedEtcd.PeerAdvertise, ","))
	return nil
}
