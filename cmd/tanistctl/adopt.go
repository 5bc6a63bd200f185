package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/config/wire"
	"github.com/tanist-ha/tanist/internal/hinted"
	"github.com/tanist-ha/tanist/operate"
)

func (a *app) adoptCommand() *cobra.Command {
	var systemID string
	cmd := &cobra.Command{
		Use:   "adopt [OPTIONS] [CLUSTER]",
		Short: "Confirm that Patroni no longer runs a cluster that is configured under etcd (v2)",
		Long: "With the configuration section etcd, Patroni keeps its clusters in the etcd v2 keyspace. " +
			`If an agent cannot find out whether
this cluster exists there, it waits, to avoid split brain. Once Patroni is stopped on all members, this command
registers the cluster's system identifier in the v3 keyspace, and the agents continue.

Run it on a member's machine, where it can read the configuration and data directory, or give --system-identifier.`,
		Example:           `  tanistctl -c /etc/patroni/patroni.yml adopt`,
		Args:              asUsageError(cobra.MaximumNArgs(1)),
		ValidArgsFunction: a.completeClusters(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.adopt(cmd.Context(), args, systemID)
		},
	}
	cmd.Flags().StringVar(&systemID, "system-identifier", "",
		"system identifier of the cluster, as pg_controldata prints it; by default it is read from the data directory")
	return cmd
}

func (a *app) adopt(ctx context.Context, args []string, systemID string) error {
	scope, err := a.scope(args)
	if err != nil {
		return err
	}
	cluster, err := a.load(ctx, scope)
	if err != nil {
		return err
	}
	if i := cluster.Initialize; i != nil && dcs.ValidSystemID(i.SystemID) {
		fmt.Fprintf(a.out, "Cluster %s is already in the etcd v3 keyspace, with system identifier %s: nothing to do\n",
			scope, i.SystemID)
		return nil
	}
	if systemID == "" {
		if systemID, err = dataDirectory(a.cfg.PostgreSQL).SystemID(ctx); err != nil {
			return hinted.Wrap(err, "run this where a member's data directory is, or give --system-identifier")
		}
	}
	target, err := a.clusterWith(ctx, scope, nil) // it asks no member
	if err != nil {
		return err
	}
	return target.Adopt(ctx, operate.AdoptOptions{
		SystemID: systemID,
		Confirm:  func() error { return a.confirmAdoption(ctx, scope, systemID) },
		Progress: a.printUnstamped,
	})
}

// confirmAdoption warns, and has the operator type the name of the cluster.
func (a *app) confirmAdoption(ctx context.Context, scope, systemID string) error {
	store, err := a.store(ctx, scope)
	if err != nil {
		return err
	}
	fmt.Fprintf(a.out,
		"If Patroni still runs on any member of %s, there will be two primaries (split brain). Stop Patroni "+
			"everywhere first.\n", scope)
	scoped := *a.cfg
	scoped.Scope = scope
	if _, reply := wire.Legacy(ctx, &scoped, store); reply != "" {
		fmt.Fprintf(a.out, "State of the etcd v2 keyspace: %s\n", reply)
	}
	typed, err := a.prompt(ctx, fmt.Sprintf("To adopt system %s, type the name of the cluster", systemID), "")
	if err != nil {
		return err
	}
	if typed != scope {
		return refuse("Cluster names specified do not match")
	}
	return nil
}

func dataDirectory(pg config.PostgreSQL) operate.DataDirectory {
	return operate.DataDirectory{Path: pg.DataDir, PgControlData: pg.Program("pg_controldata")}
}
