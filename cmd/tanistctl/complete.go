package main

import (
	"context"
	"time"

	"github.com/spf13/cobra"
)

// completionFunc completes a command's arguments or flags.
type completionFunc = func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective)

// completionTimeout bounds the read of the store while the user waits at the shell prompt.
const completionTimeout = 2 * time.Second

// completeClusters offers the clusters of the store, for as many arguments as the command takes.
func (a *app) completeClusters(most int) completionFunc {
	return func(cmd *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
		if most > 0 && len(args) >= most {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return a.offeredClusters(cmd.Context()), cobra.ShellCompDirectiveNoFileComp
	}
}

// completeMembers offers the members of the cluster on the command line, or else of the configured
// cluster.
func (a *app) completeMembers(cmd *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
	ctx, cancel := context.WithTimeout(orBackground(cmd.Context()), completionTimeout)
	defer cancel()
	scope, err := a.scope(args)
	if err != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	c, err := a.load(ctx, scope)
	if err != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	return memberNames(c), cobra.ShellCompDirectiveNoFileComp
}

// completeClusterThenMembers offers clusters for the first argument, then members. Members of the
// configured cluster are offered for the first argument too, since they need no cluster name.
func (a *app) completeClusterThenMembers(
	cmd *cobra.Command, args []string, typed string,
) ([]string, cobra.ShellCompDirective) {
	members, directive := a.completeMembers(cmd, args, typed)
	if len(args) > 0 {
		return members, directive
	}
	return append(a.offeredClusters(cmd.Context()), members...), directive
}

func (a *app) offeredClusters(ctx context.Context) []string {
	ctx, cancel := context.WithTimeout(orBackground(ctx), completionTimeout)
	defer cancel()
	return a.clusterNames(ctx)
}

func orBackground(ctx context.Context) context.Context {
	if ctx == nil { // cobra asks for completions without one
		return context.Background()
	}
	return ctx
}
