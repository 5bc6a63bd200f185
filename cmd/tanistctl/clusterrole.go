package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
	"github.com/tanist-ha/tanist/rest/restclient"
)

// standbySource is where a standby cluster gets its WAL from.
type standbySource struct {
	host, restore, slot string
	port                int
	isUnchecked         bool // nobody waits until it has all WAL
}

func (a *app) demoteClusterCommand() *cobra.Command {
	var from standbySource
	var force bool
	cmd := &cobra.Command{
		Use:   "demote-cluster [OPTIONS] [CLUSTER]",
		Short: "Make a cluster a copy of another one's primary",
		Long: "The cluster stops accepting writes. Rows that the remote primary lacks are rewound.\n" +
			"If the remote server is still a standby, the command waits until it has all WAL, and fails if it\n" +
			"cannot tell.",
		Example:           `  tanistctl demote-cluster --host 10.2.0.10 --primary-slot-name seoul`,
		Args:              asUsageError(cobra.MaximumNArgs(1)),
		ValidArgsFunction: a.completeClusters(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if from.host == "" && from.port == 0 && from.restore == "" {
				return &usageError{cmd, errors.New("at least one of --host, --port and --restore-command is needed")}
			}
			return a.changeClusterRole(cmd.Context(), args, &from, force)
		},
	}
	f := cmd.Flags()
	f.StringVar(&from.host, "host", "", "address of the remote primary")
	f.IntVar(&from.port, "port", 0, "port of the remote primary")
	f.StringVar(&from.restore, "restore-command", "", "command that fetches its WAL from an archive")
	f.StringVar(&from.slot, "primary-slot-name", "", "replication slot on the remote primary")
	f.BoolVar(&from.isUnchecked, "no-wait", false, "do not check that the other cluster gets all WAL")
	f.BoolVar(&force, "force", false, "do not ask for confirmation")
	return cmd
}

func (a *app) promoteClusterCommand() *cobra.Command {
	var force bool
	cmd := &cobra.Command{
		Use:   "promote-cluster [OPTIONS] [CLUSTER]",
		Short: "Let a standby cluster accept writes",
		Long: "Stop the remote primary first, or make sure that nobody writes there: " +
			"the two clusters diverge from then on.",
		Example:           `  tanistctl promote-cluster batman`,
		Args:              asUsageError(cobra.MaximumNArgs(1)),
		ValidArgsFunction: a.completeClusters(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.changeClusterRole(cmd.Context(), args, nil, force)
		},
	}
	cmd.Flags().BoolVar(&force, "force", false, "do not ask for confirmation")
	return cmd
}

// settings returns the value of standby_cluster in the dynamic configuration, or nil if r is nil.
func (r *standbySource) settings() any {
	if r == nil {
		return nil
	}
	s := map[string]any{}
	texts := map[string]string{"host": r.host, "restore_command": r.restore, "primary_slot_name": r.slot}
	for key, value := range texts {
		if value != "" {
			s[key] = value
		}
	}
	if r.port != 0 {
		s["port"] = r.port
	}
	return s
}

// changeClusterRole demotes the cluster to a standby cluster of from, or promotes it if from is
// nil. It waits until the leader has its new role.
func (a *app) changeClusterRole(ctx context.Context, args []string, from *standbySource, force bool) error {
	scope, c, op, err := a.loadWithOperator(ctx, args)
	if err != nil {
		return err
	}
	word, role := "promoted", dcs.RolePrimary
	if from != nil {
		word, role = "demoted", dcs.RoleStandbyLeader
	}
	switch {
	case leaderOf(c) == "":
		return refuse("Cluster has no leader")
	case overview.ModeOf(c.Config).StandbyCluster == (from != nil):
		return refuse("Cluster is already in the required state")
	}
	if !force {
		question := fmt.Sprintf("Are you sure you want to have cluster %s %s?", scope, word)
		if yes, err := a.confirm(ctx, question); err != nil || !yes {
			return errors.Join(err, errAborted)
		}
	}
	if err := op.Configure(ctx, map[string]any{"standby_cluster": from.settings()}); err != nil {
		if refused := (*restclient.Refusal)(nil); errors.As(err, &refused) {
			return refuse("the configuration was not changed: %s", refused.Reason)
		}
		return &hintedError{refuse("Can not find accessible cluster member"), err.Error()}
	}
	if err := a.awaitClusterRole(ctx, scope, role); err != nil {
		return err
	}
	switch {
	case from == nil || from.isUnchecked:
	case from.host == "":
		err = a.awaitFinalWALArchived(ctx, scope, c)
	default:
		err = a.awaitSourceCaughtUp(ctx, c)
	}
	if err != nil {
		return err
	}
	fmt.Fprintf(a.out, "%s cluster is successfully %s\n", a.timestamp(), word)
	return nil
}

// awaitClusterRole waits until the leader runs in its new role, and prints each change of state. It
// has no timeout.
func (a *app) awaitClusterRole(ctx context.Context, scope string, role dcs.Role) error {
	ticks := time.NewTicker(storePollInterval)
	defer ticks.Stop()
	printed := ""
	for {
		c, err := a.load(ctx, scope)
		if err != nil {
			return err
		}
		seen := "cluster is unlocked"
		for _, m := range c.Members {
			if m.Name != leaderOf(c) {
				continue
			}
			seen = fmt.Sprintf("leader %s, role: %s, state: %s", m.Name, m.Data.Role, m.Data.State)
			if m.Data.Role == role && m.Data.State == dcs.StateRunning {
				return nil
			}
			if m.Data.TanistAils != "" {
				seen += "; " + m.Data.TanistAils
			}
		}
		if seen != printed {
			printed = seen
			fmt.Fprintf(a.out, "%s %s\n", a.timestamp(), seen)
		}
		select {
		case <-ctx.Done():
			return errAborted
		case <-ticks.C:
		}
	}
}
