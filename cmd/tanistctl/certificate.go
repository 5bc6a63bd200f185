package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/tanist-ha/tanist/internal/config/wire"
)

func (a *app) certificateCommand() *cobra.Command {
	var client string
	cmd := &cobra.Command{
		Use:   "certificate [OPTIONS] FOLDER",
		Short: "Write the certificates that other clients need for a cluster with tls.secret",
		Long: "Writes ca.crt, the CA certificate with which psql and other clients verify the members. With --client " +
			"it also\n" +
			"writes NAME.crt and NAME.key, for patronictl or etcdctl. Anyone who has that key can change " +
			"the\n" +
			"cluster until the secret is rotated. The command needs only the configuration file.",
		Example: `  tanistctl certificate .
  tanistctl certificate /etc/patroni/clients --client admin`,
		Args: asUsageError(cobra.ExactArgs(1)),
		RunE: func(_ *cobra.Command, args []string) error { return a.writeCertificates(args[0], client) },
	}
	cmd.Flags().StringVar(&client, "client", "", "also write a client certificate with this `NAME`")
	return cmd
}

func (a *app) writeCertificates(folder, client string) error {
	cfg, err := a.configuration()
	if err != nil {
		return err
	}
	return wire.WriteClientCertificates(cfg, folder, client, func(path string) { fmt.Fprintln(a.out, "wrote", path) })
}
