package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/proxy/haproxy"
)

func (a *app) haproxyCommand() *cobra.Command {
	o := haproxy.Default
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

func (a *app) printHAProxy(ctx context.Context, args []string, o haproxy.Options) error {
	_, c, err := a.loadFromArgs(ctx, args)
	if err != nil {
		return err
	}
	members := c.AllMembers()
	o.Checks = a.healthChecksFor(members)
	text, err := haproxy.Config(members, o)
	if err != nil {
		return err
	}
	for _, m := range members {
		if c.Member(m.Name) == nil {
			fmt.Fprintf(a.err, "Notice: %s is absent, and stays in the file until you run remove-member\n", m.Name)
		}
	}
	if o.Checks != haproxy.Plain {
		fmt.Fprintf(a.err, "Notice: the health checks use TLS; copy the CA certificate of the REST API to %s\n",
			haproxy.CAFile)
	}
	if o.Checks == haproxy.ClientCertificate {
		fmt.Fprintf(a.err, "Notice: the REST API requires a client certificate; put one and its key into %s\n",
			haproxy.ClientFile)
	}
	_, err = fmt.Fprint(a.out, text)
	return err
}

// healthChecksFor prefers plain HTTP, which needs no files. A REST API with the certificate from
// tls.secret serves that too.
func (a *app) healthChecksFor(members []dcs.RosterEntry) haproxy.Checks {
	isPlain := func(m dcs.RosterEntry) bool { return !strings.HasPrefix(m.APIURL, "https://") }
	switch api := a.cfg.RestAPI; {
	case slices.ContainsFunc(members, isPlain):
		return haproxy.Plain
	case api.VerifyClient == "required":
		return haproxy.ClientCertificate
	case a.cfg.TLS.Issues(api.CertFile):
		return haproxy.Plain
	}
	return haproxy.TLS
}
