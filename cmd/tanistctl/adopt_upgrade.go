package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/tanist-ha/tanist/dcs"
)

type upgradeOptions struct {
	rollback, force bool
	stopped         []string
}

func (a *app) adoptUpgradeCommand() *cobra.Command {
	var o upgradeOptions
	cmd := &cobra.Command{
		Use:   "adopt-upgrade [OPTIONS]",
		Short: "Make the data directory that pg_upgrade has made here the cluster's",
		Long: `Run it on the last leader after pg_upgrade, with that member's file, in which bin_dir and data_dir name
the new version. All servers must be stopped. The cluster keeps its settings, and this member leads as soon as its
agent runs with the file. Members with data of the old version stay out, and keep those data.

With --rollback the file names a data directory of the old version, which becomes the cluster's again.
The command changes only the store, and may be repeated. docs/major-upgrade.md has all steps.`,
		Example: `  tanistctl -c /etc/patroni/patroni.yml adopt-upgrade
  tanistctl -c /etc/patroni/patroni.yml adopt-upgrade --rollback --assume-stopped node3`,
		Args:              asUsageError(cobra.NoArgs),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              func(cmd *cobra.Command, _ []string) error { return a.adoptUpgrade(cmd.Context(), o) },
	}
	f := cmd.Flags()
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
	c, plan, err := a.checkUpgrade(ctx, o)
	if err != nil {
		return err
	}
	if plan.done {
		fmt.Fprintf(a.out, "Cluster %s has the data of this directory already: nothing to do\n", cfg.Scope)
		return nil
	}
	fmt.Fprintln(a.out, plan.summary)
	if !o.force {
		if c, err = a.confirmUpgrade(ctx, o, plan); err != nil {
			return err
		}
	}
	if err := a.putUpgrade(ctx, &c, plan.record); err != nil {
		return err
	}
	fmt.Fprintf(a.out, "Cluster %s now has the data of %s. Next: tanistctl resume, if the cluster is paused, "+
		"and restart each agent whose file has changed, this one first\n", cfg.Scope, cfg.Name)
	return nil
}

// checkUpgrade reads the data directory and the store, and asks the members.
func (a *app) checkUpgrade(ctx context.Context, o upgradeOptions) (dcs.Cluster, upgradePlan, error) {
	dir, err := readDataDir(ctx, a.cfg.PostgreSQL)
	if err != nil {
		return dcs.Cluster{}, upgradePlan{}, err
	}
	c, err := a.loadExisting(ctx, a.cfg.Scope)
	if err != nil {
		return c, upgradePlan{}, err
	}
	plan, err := planUpgrade(&c, a.cfg.Name, dir, o.rollback)
	if err != nil || plan.done {
		return c, plan, err
	}
	if err := checkAgentsKnowUpgrades(&c); err != nil {
		return c, plan, err
	}
	return c, plan, a.checkServersStopped(ctx, &c, o.stopped)
}

// confirmUpgrade asks the operator, and then checks everything again: the answer may take long.
func (a *app) confirmUpgrade(ctx context.Context, o upgradeOptions, shown upgradePlan) (dcs.Cluster, error) {
	yes, err := a.confirm(ctx, "Continue?")
	if err != nil || !yes {
		return dcs.Cluster{}, errAborted
	}
	c, plan, err := a.checkUpgrade(ctx, o)
	if err == nil && plan != shown {
		err = errUpgradeConflict
	}
	return c, err
}

var errUpgradeConflict = &hintedError{
	errors.New("the cluster has changed meanwhile"), "see tanistctl list, and repeat the command",
}

// putUpgrade sends the transaction. If the reply is lost, a read shows whether it was applied.
func (a *app) putUpgrade(ctx context.Context, prev *dcs.Cluster, u dcs.Upgrade) error {
	target, err := a.keys(ctx, a.cfg.Scope)
	if err != nil {
		return err
	}
	if _, err := target.Load(ctx); err != nil { // the transaction depends on what this client has read
		return err
	}
	write, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	switch err = target.PutUpgrade(write, prev, u, a.cfg.APIURL()); {
	case errors.Is(err, dcs.ErrConflict):
		return errUpgradeConflict
	case !errors.Is(err, dcs.ErrUnknown):
		return err
	}
	c, readErr := a.load(ctx, a.cfg.Scope)
	if readErr == nil && c.Upgrade != nil {
		if u.Version = c.Upgrade.Version; *c.Upgrade == u {
			return nil
		}
	}
	return &hintedError{errors.Join(err, readErr), "the store may still apply it: repeat the command, which is safe"}
}
