package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/tanist-ha/tanist/internal/proxy/haproxy"
	"github.com/tanist-ha/tanist/operate"
)

func (a *app) haproxyCommand() *cobra.Command {
	o := operate.HAProxyOptions{Bind: haproxy.Default.Bind, Port: haproxy.Default.Port}
	cmd := &cobra.Command{
		Use:   "haproxy [OPTIONS] [CLUSTER]",
		Short: "Print a complete HAProxy configuration for the cluster",
		Long: `Prints a haproxy.cfg that listens on three consecutive ports: for the primary, for the standbys, and for
Prometheus's service discovery. A lost member stays in it until you run remove-member.`,
		Example: `  tanistctl haproxy > haproxy.cfg
  tanistctl haproxy batman --bind 127.0.0.1 --port 6432`,
		Args:              asUsageError(cobra.MaximumNArgs(1)),
		ValidArgsFunction: a.completeClusters(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.printHAProxy(cmd.Context(), args, o)
		},
	}
	cmd.Flags().StringVar(&o.Bind, "bind", o.Bind, "the `ADDRESS` that HAProxy listens on")
	cmd.Flags().IntVar(&o.Port, "port", o.Port, "the `PORT` for the primary")
	return cmd
}

func (a *app) printHAProxy(ctx context.Context, args []string, o operate.HAProxyOptions) error {
	if o.Bind == "" || o.Port == 0 { // the library would take the defaults
		return refuse("--bind must not be empty, and --port must not be 0")
	}
	cluster, err := a.clusterInStore(ctx, args)
	if err != nil {
		return err
	}
	o.Progress = func(p operate.Progress) { fmt.Fprintln(a.err, "Notice:", p) }
	text, err := cluster.HAProxyConfig(ctx, o)
	if err == nil {
		_, err = fmt.Fprint(a.out, text)
	}
	return err
}
