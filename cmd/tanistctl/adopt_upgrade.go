package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/operate"
)

type upgradeOptions struct {
	check, rollback, force bool
	stopped                []string
}

func (a *app) adoptUpgradeCommand() *cobra.Command {
	var o upgradeOptions
	cmd := &cobra.Command{
		Use:   "adopt-upgrade [OPTIONS]",
		Short: "Make the data directory that pg_upgrade has made here the cluster's",
		Long: `Run it on the last leader after pg_upgrade, with that member's file, in which bin_dir and data_dir name
the new version. All servers must be stopped. The cluster keeps its settings, and this member leads as soon as its
agent runs with the file. Members with data of the old version stay out, and keep those data.

With --check it changes nothing. Run that before the downtime, while the file names the old version.
With --rollback the file names a data directory of the old version, which becomes the cluster's again.
The command changes only the store, and may be repeated. docs/major-upgrade.md has all steps.`,
		Example: `  tanistctl -c /etc/patroni/patroni.yml adopt-upgrade --check
  tanistctl -c /etc/patroni/patroni.yml adopt-upgrade
  tanistctl -c /etc/patroni/patroni.yml adopt-upgrade --rollback --assume-stopped node3`,
		Args:              asUsageError(cobra.NoArgs),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              func(cmd *cobra.Command, _ []string) error { return a.adoptUpgrade(cmd.Context(), o) },
	}
	f := cmd.Flags()
	f.BoolVar(&o.check, "check", false, "only look for reasons to refuse, also while the cluster runs")
	f.BoolVar(&o.rollback, "rollback", false, "go back to this data directory from before the upgrade")
	f.StringSliceVar(&o.stopped, "assume-stopped", nil,
		"you have made sure that the server of member `NAME` is down, although its agent does not say so")
	f.BoolVar(&o.force, "force", false, "do not ask for confirmation; all checks remain")
	_ = cmd.RegisterFlagCompletionFunc("assume-stopped", a.completeMembers) // the flag exists
	return cmd
}

func (a *app) adoptUpgrade(ctx context.Context, o upgradeOptions) error {
	cfg, err := a.configuration()
	if err != nil {
		return err
	}
	if cfg.Scope == "" || cfg.Name == "" || cfg.PostgreSQL.DataDir == "" {
		return &hintedError{
			errors.New("the configuration lacks scope, name or postgresql.data_dir"),
			"name the file of this machine's agent with -c",
		}
	}
	cluster, err := a.existingCluster(ctx, nil)
	if err != nil {
		return err
	}
	call := cluster.AdoptUpgrade
	if o.check {
		call = cluster.CheckUpgrade
	}
	err = call(ctx, operate.AdoptUpgradeOptions{
		Member: cfg.Name, DataDirectory: dataDirectory(cfg.PostgreSQL),
		Rollback: o.rollback, AssumeStopped: o.stopped,
		ListenAddresses: listenAddresses(cfg.PostgreSQL), APIURL: cfg.APIURL(),
		Confirm: a.confirmation(ctx, o.force, "Continue?"), Progress: a.printUnstamped,
	})
	switch no, ok := errors.AsType[*operate.Refusal](err); {
	case ok && no.Kind == operate.AlreadyDone:
		fmt.Fprintf(a.out, "%s: nothing to do\n", no.Reason)
	case err != nil:
		return err
	case o.check:
		fmt.Fprintln(a.out, "The checks have passed. Nothing was changed.")
	default:
		fmt.Fprintf(a.out, "Cluster %s now has the data of %s. Next: tanistctl resume, if the cluster is paused, "+
			"and restart each agent whose file has changed, this one first\n", cfg.Scope, cfg.Name)
	}
	return nil
}

// listenAddresses are those on which this machine's server listens.
func listenAddresses(pg config.PostgreSQL) []string {
	var addresses []string
	for _, host := range pg.ListenHosts {
		if host == "*" {
			host = "" // this machine
		}
		addresses = append(addresses, net.JoinHostPort(host, strconv.Itoa(pg.ListenPort)))
	}
	return addresses
}
