package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	etcd "github.com/tanist-ha/tanist/dcs/embedetcd/members"
	"github.com/tanist-ha/tanist/internal/config/wire"
	"github.com/tanist-ha/tanist/internal/hinted"
)

// etcdCommand groups the commands for the etcd that is embedded in the agents.
func (a *app) etcdCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "etcd",
		Short: "Show, move or remove members of the embedded etcd, or recover from a lost majority",
		Args: asUsageError(func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				return unknownCommandError(cmd, args[0])
			}
			return nil
		}),
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	var force bool
	remove := &cobra.Command{
		Use:   "remove NAME|ID",
		Short: "Remove a member that is permanently gone",
		Long: "Removes a member whose machine will not come back. If a member has only lost its " +
			"disk, do not remove it: start it\n" +
			"with an empty data directory. A removed member that is still running shuts down. A member that was " +
			"added but never started has no name: give its ID.",
		Args:              asUsageError(cobra.ExactArgs(1)),
		ValidArgsFunction: a.completeEtcdMembers,
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.removeEtcdMember(cmd.Context(), args[0], force)
		},
	}
	remove.Flags().BoolVar(&force, "force", false, "do not ask for confirmation, and remove even a member that answers")
	cmd.AddCommand(&cobra.Command{
		Use: "members", Short: "Show the members", Args: asUsageError(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error { return a.printEtcdMembers(cmd.Context()) },
	}, remove, a.etcdAddressCommand(), a.etcdRecoverCommand())
	return cmd
}

var errNoEmbeddedEtcd = hinted.Wrap(
	errors.New("the configuration has no section embedetcd"),
	"give the agent's configuration file with -c; for a separate etcd use etcdctl",
)

// withEtcd opens the embedded etcd of the configuration for f.
func (a *app) withEtcd(ctx context.Context, f func(ctx context.Context, c *etcd.Cluster, files *etcd.TLS) error) error {
	cfg, err := a.configuration()
	if err != nil {
		return err
	}
	if cfg.EmbedEtcd == nil {
		return errNoEmbeddedEtcd
	}
	files := wire.EmbeddedEtcdTLS(cfg.EmbedEtcd)
	c, err := etcd.Open(cfg.EmbedEtcd.Hosts, files)
	if err != nil {
		return err
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	return f(ctx, c, files)
}

// completeEtcdMembers offers the members of the embedded etcd: by name, or by ID if they have never
// run.
func (a *app) completeEtcdMembers(
	cmd *cobra.Command, args []string, _ string,
) (names []string, _ cobra.ShellCompDirective) {
	if len(args) > 0 {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	ctx, cancel := context.WithTimeout(orBackground(cmd.Context()), completionTimeout)
	defer cancel()
	// Errors are not shown during completion.
	_ = a.withEtcd(ctx, func(ctx context.Context, c *etcd.Cluster, _ *etcd.TLS) error {
		list, err := c.List(ctx)
		for _, m := range list {
			names = append(names, cmp.Or(m.Name, fmt.Sprintf("%x", m.ID)))
		}
		return err
	})
	return names, cobra.ShellCompDirectiveNoFileComp
}

func (a *app) printEtcdMembers(ctx context.Context) error {
	return a.withEtcd(ctx, func(ctx context.Context, c *etcd.Cluster, files *etcd.TLS) error {
		list, err := c.List(ctx)
		if err != nil {
			return err
		}
		etcd.Look(ctx, list, files)
		w := tabwriter.NewWriter(a.out, 0, 0, 2, ' ', 0)
		fmt.Fprintln(w, "MEMBER\tID\tADDRESS\tROLE\tMB\tSTATE")
		for _, m := range list {
			fmt.Fprintf(w, "%s\t%x\t%s\t%s\t%.1f\t%s\n",
				m.Name, m.ID, strings.Join(m.PeerURLs, ","), etcdRole(m), float64(m.SizeBytes)/1e6, etcdState(m))
		}
		return w.Flush()
	})
}

func etcdRole(m etcd.Member) string {
	switch {
	case m.Leader:
		return "leader"
	case m.Learner:
		return "learner"
	}
	return "follower"
}

func etcdState(m etcd.Member) string {
	switch {
	case m.Healthy && m.Problem == "":
		return "healthy"
	case m.Problem == "":
		return "knows no leader"
	}
	return m.Problem
}

func (a *app) removeEtcdMember(ctx context.Context, name string, force bool) error {
	return a.withEtcd(ctx, func(ctx context.Context, c *etcd.Cluster, _ *etcd.TLS) error {
		m, err := c.RemoveGone(ctx, etcd.RemoveGoneOptions{Member: name, Force: force})
		switch {
		case errors.Is(err, etcd.ErrStillRuns):
			return hinted.Wrap(err, "stop its agent first; --force removes it anyway")
		case err != nil && m.ID != 0:
			return hinted.Wrap(err, "etcd refuses to remove a member if fewer than a majority would be left, and "+
				"for a few seconds after it has lost a member: try again")
		case err != nil:
			return err
		}
		fmt.Fprintf(a.out, "%s (%x) is removed\n", name, m.ID)
		return nil
	})
}
