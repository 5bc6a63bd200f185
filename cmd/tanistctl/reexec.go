package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tanist-ha/tanist/operate"
)

func (a *app) reexecCommand() *cobra.Command {
	want := selection{action: "reexec", role: anyRole}
	cmd := &cobra.Command{
		Use:   "reexec [OPTIONS] [CLUSTER] [MEMBER]...",
		Short: "Switch agents to the installed tanist binary, without restarting PostgreSQL",
		Long: "Use it after upgrading tanist. Each agent checks the new binary, executes it in its own process,\n" +
			"and keeps its role. The standbys go first, one at a time. The command stops at the first member\n" +
			"that refuses. It skips agents whose binary was not replaced, unless the tls section of their\n" +
			"configuration file has changed.",
		Example: `  tanistctl reexec
  tanistctl reexec batman node2 --force`,
		ValidArgsFunction: a.completeClusterThenMembers,
		RunE:              func(cmd *cobra.Command, args []string) error { return a.reexec(cmd.Context(), args, want) },
	}
	want.role.addFlag(cmd, "only members with this role")
	cmd.Flags().BoolVar(&want.force, "force", false, "ask nothing")
	return cmd
}

func (a *app) reexec(ctx context.Context, args []string, want selection) error {
	cluster, names, err := a.loadAndConfirmMembers(ctx, args, want)
	if err != nil {
		return err
	}
	o := operate.ReexecOptions{Members: names, Timeout: a.changeTimeout, Progress: a.printProgress}
	err = cluster.Reexec(ctx, o)
	if e, ok := errors.AsType[*operate.MembersError](err); ok && len(e.NotTried) > 0 {
		fmt.Fprintf(a.out, "Not tried: %s\n", strings.Join(e.NotTried, ", "))
	}
	return reported(err)
}
