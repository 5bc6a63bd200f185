package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/tanist-ha/tanist/internal/config/wire"
	"github.com/tanist-ha/tanist/internal/setup/jointoken"
	"github.com/tanist-ha/tanist/operate"
)

// tokenCommand groups the commands for join tokens. They take no cluster's name, because they need
// the secret from that cluster's file.
func (a *app) tokenCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "token",
		Short: "Create, list or revoke the tokens with which new hosts join",
		Args: asUsageError(func(cmd *cobra.Command, args []string) error {
			if slices.ContainsFunc(args, jointoken.IsIn) { // the error below would print it
				return errors.New("a token is not a command; enter it at the prompt of tanist join")
			}
			if len(args) > 0 {
				return unknownCommandError(cmd, args[0])
			}
			return nil
		}),
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(a.tokenCreateCommand(), &cobra.Command{
		Use: "list", Short: "Show the tokens that have not expired", Args: asUsageError(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error { return a.listTokens(cmd.Context()) },
	}, &cobra.Command{
		Use: "revoke ID", Short: "Make a token invalid", Args: asUsageError(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error { return a.revokeToken(cmd.Context(), args[0]) },
	})
	return cmd
}

func (a *app) tokenCreateCommand() *cobra.Command {
	var o operate.CreateTokenOptions
	cmd := &cobra.Command{
		Use:   "create [OPTIONS]",
		Short: "Print a token for tanist join",
		Long: `Prints a token with which one host can run tanist join. Whoever uses it gets the cluster's secret and
passwords, so keep it private. Only the token goes to standard output.`,
		Example: `  tanistctl token create
  tanistctl token create --replace node3
  tanistctl token create | ssh node4 sudo tanist join 10.0.0.1`,
		Args: asUsageError(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if cmd.Flags().Changed("ttl") && o.TTL == 0 || cmd.Flags().Changed("replace") && o.Replace == "" {
				return &usageError{cmd, errors.New("--ttl must not be zero, and --replace must not be empty")}
			}
			return a.createToken(cmd.Context(), o)
		},
	}
	cmd.Flags().StringVar(&o.Replace, "replace", "", "the new host takes the place of this lost `MEMBER`")
	cmd.Flags().Var((*duration)(&o.TTL), "ttl", "how long the token is valid (default: 1h)")
	return cmd
}

func (a *app) ownCluster(ctx context.Context) (*operate.Cluster, error) {
	scope, err := a.scope(nil)
	if err != nil {
		return nil, err
	}
	return a.clusterWith(ctx, scope, nil)
}

func (a *app) createToken(ctx context.Context, o operate.CreateTokenOptions) error {
	cluster, err := a.ownCluster(ctx)
	if err != nil {
		return err
	}
	text, token, err := cluster.CreateToken(ctx, o)
	if err != nil {
		return err
	}
	if _, err := fmt.Fprintln(a.out, text); err != nil {
		return fmt.Errorf("print token %s: %w", token.ID, err)
	}
	fmt.Fprintf(a.err, "Token %s works once, until %s. Enter it on the new host, after: sudo tanist join %s\n",
		token.ID, token.Expires.Format(time.DateTime+" MST"), cmp.Or(wire.JoinAddress(a.cfg), "ADDRESS"))
	return nil
}

func (a *app) listTokens(ctx context.Context) error {
	cluster, err := a.ownCluster(ctx)
	if err != nil {
		return err
	}
	all, err := cluster.Tokens(ctx)
	if err != nil {
		return err
	}
	w := tabwriter.NewWriter(a.out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "ID\tSTATE\tEXPIRES\tREPLACES\tMEMBER\tADDRESS")
	for _, t := range all {
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\n", t.ID, t.State, t.Expires.Format(time.DateTime+" MST"),
			cmp.Or(t.Replaces, "-"), cmp.Or(t.Member, "-"), cmp.Or(t.Address, "-"))
	}
	return w.Flush()
}

func (a *app) revokeToken(ctx context.Context, id string) error {
	cluster, err := a.ownCluster(ctx)
	if err != nil {
		return err
	}
	was, err := cluster.RevokeToken(ctx, id)
	if err != nil {
		return err
	}
	fmt.Fprintf(a.out, "Success: token %s is revoked\n", id)
	if was.State != operate.TokenUnused {
		fmt.Fprintf(a.err, "warning: %s at %s has already received the cluster's secret with it; if you do not "+
			"trust that host, rotate the secret and change the passwords\n", was.Member, was.Address)
	}
	return nil
}
