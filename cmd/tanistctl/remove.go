package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/tanist-ha/tanist/cmd/internal/table"
)

// remover is a store from which a whole cluster can be removed.
type remover interface {
	Remove(ctx context.Context) error
}

func (a *app) removeCommand() *cobra.Command {
	format := format(table.Pretty)
	cmd := &cobra.Command{
		Use:   "remove [OPTIONS] CLUSTER",
		Short: "Remove everything that the store holds about a cluster",
		Long: `For a cluster that is permanently gone: stop its agents first, as those that run write their keys again. Data directories and
servers stay as they are. The name of the cluster, a sentence and the name of its leader have to be typed.`,
		Example:           `  tanistctl remove batman`,
		Args:              usage(cobra.ExactArgs(1)),
		ValidArgsFunction: a.completeClusters(1),
		RunE:              func(cmd *cobra.Command, args []string) error { return a.remove(cmd.Context(), args[0], string(format)) },
	}
	format.add(cmd, "f")
	return cmd
}

func (a *app) remove(ctx context.Context, scope, format string) error {
	c, err := a.existing(ctx, scope)
	if err != nil {
		return err
	}
	if err := a.printCluster(scope, c, format, false); err != nil {
		return err
	}
	const aware = "Yes I am aware"
	type proof struct{ question, want, no string }
	proofs := []proof{
		{"Please confirm the cluster name to remove", scope, "Cluster names specified do not match"},
		{fmt.Sprintf("You are about to remove all information in DCS for %s, please type: %q", scope, aware), aware, fmt.Sprintf("You did not exactly type %q", aware)},
	}
	if leader := leaderOf(c); leader != "" {
		proofs = append(proofs, proof{"This cluster currently is healthy. Please specify the leader name to continue", leader, "You did not specify the current leader of the cluster"})
	}
	for _, p := range proofs {
		typed, err := a.demand(ctx, p.question)
		if err != nil {
			return err
		}
		if typed != p.want {
			return refuse("%s", p.no)
		}
	}
	s, err := a.store(ctx, scope)
	if err != nil {
		return err
	}
	store, ok := s.(remover)
	if !ok {
		return errors.New("this store cannot be written to")
	}
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	if err := store.Remove(ctx); err != nil {
		return &hinted{fmt.Errorf("remove cluster %s: %w", scope, err), "some of its keys may be gone: repeat the command"}
	}
	fmt.Fprintf(a.out, "Cluster %s is removed from the store\n", scope)
	return nil
}
