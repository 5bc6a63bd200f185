package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/tanist-ha/tanist/agent/patroni"
	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/internal/etcd/etcdmember"
)

func witnessCommand(environ []string) *cobra.Command {
	var validate, ignorePorts bool
	cmd := &cobra.Command{
		Use:   "witness [FILE]",
		Short: "Run a member of the embedded etcd and no PostgreSQL",
		Long: "A witness is the third machine of a cluster of two: it holds a vote in the embedded etcd, " +
			"so that the loss of either\n" +
			"PostgreSQL machine leaves a majority. It needs scope, embedetcd and, if wanted, log; " +
			"other sections of FILE are ignored.\n" +
			"Its health is at /health of embedetcd's client_listen, its metrics at /metrics.\n\n" +
			"SIGTERM shuts it down cleanly, SIGHUP reloads log.level and initial_cluster_state.\n" +
			"Certificates are reloaded automatically.",
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			from := config.Options{Environ: environ}
			if len(args) > 0 {
				from.Path = args[0]
			}
			if !validate {
				return runService(cmd.Context(), patroni.Config{From: from}, patroni.ServiceOptions{Witness: true})
			}
			_, warnings, err := etcdmember.LoadWitness(from, config.Checks{Files: true, Ports: !ignorePorts})
			for _, warning := range warnings {
				fmt.Fprintf(cmd.ErrOrStderr(), "warning: %s\n", warning)
			}
			return err
		},
	}
	cmd.Flags().BoolVar(&validate, "validate-config", false, "check the configuration and exit")
	cmd.Flags().BoolVarP(&ignorePorts, "ignore-listen-port", "i", false,
		"with --validate-config: ignore ports that are in use")
	return cmd
}
