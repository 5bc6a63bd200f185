package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/internal/hinted"
	"github.com/tanist-ha/tanist/operate"
)

type adoptUpgradeOptions struct {
	check, rollback, force bool
	stopped                []string
}

func (a *app) adoptUpgradeCommand() *cobra.Command {
	var o adoptUpgradeOptions
	cmd := &cobra.Command{
		Use:   "adopt-upgrade [OPTIONS]",
		Short: "Switch the cluster to the data directory that pg_upgrade has created on this member",
		Long: `Run it on the last leader after pg_upgrade. Use that member's configuration file, with bin_dir
and data_dir set to the new version. All servers must be stopped. The cluster keeps its dynamic configuration,
and this member becomes the leader as soon as its agent runs with that file. Members with data of the old
version do not join, and keep their data.

--check changes nothing. Run it before the downtime, while the file still names the old version.
--rollback switches the cluster back to the data directory of the old version, which the file must name.
The command changes only the DCS, and is safe to repeat. docs/reference/major-upgrade-by-hand.md describes all steps.`,
		Example: `  tanistctl -c /etc/patroni/patroni.yml adopt-upgrade --check
  tanistctl -c /etc/patroni/patroni.yml adopt-upgrade
  tanistctl -c /etc/patroni/patroni.yml adopt-upgrade --rollback --assume-stopped node3`,
		Args:              asUsageError(cobra.NoArgs),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              func(cmd *cobra.Command, _ []string) error { return a.adoptUpgrade(cmd.Context(), o) },
	}
	f := cmd.Flags()
	f.BoolVar(&o.check, "check", false, "only run the checks; this also works while the cluster is running")
	f.BoolVar(&o.rollback, "rollback", false, "switch back to this data directory from before the upgrade")
	f.StringSliceVar(&o.stopped, "assume-stopped", nil,
		"assume that PostgreSQL on member `NAME` is stopped, although its agent does not confirm it; verify that first")
	f.BoolVar(&o.force, "force", false, "do not ask for confirmation; the checks still apply")
	_ = cmd.RegisterFlagCompletionFunc("assume-stopped", a.completeMembers) // the flag exists
	return cmd
}

func (a *app) adoptUpgrade(ctx context.Context, o adoptUpgradeOptions) error {
	cfg, err := a.configuration()
	if err != nil {
		return err
	}
	if cfg.Scope == "" || cfg.Name == "" || cfg.PostgreSQL.DataDir == "" {
		return hinted.Wrap(
			errors.New("the configuration lacks scope, name or postgresql.data_dir"),
			"give the configuration file of this machine's agent with -c",
		)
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
		fmt.Fprintf(a.out, "Cluster %s now uses the data of %s. Next: tanistctl resume, if the cluster is paused, "+
			"and restart each agent whose configuration file has changed, this one first\n", cfg.Scope, cfg.Name)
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
