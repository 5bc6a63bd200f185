package main

import (
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/tanist-ha/tanist/agent/patroni"
	"github.com/tanist-ha/tanist/cmd/internal/manpage"
	"github.com/tanist-ha/tanist/cmd/internal/usage"
	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/config/kubeconfig"
	"github.com/tanist-ha/tanist/internal/etcd/etcdmember"
	"github.com/tanist-ha/tanist/internal/version"
)

// rootCommand is the command line. environ is the environment that configuration is taken from.
func rootCommand(out, errOut io.Writer, environ []string) *cobra.Command {
	var validate, ignorePorts, printConfig, asShadow, unfenced, checkReexec bool
	var record string
	var generating generateFlags
	root := &cobra.Command{
		Use:   "tanist [FILE]",
		Short: "Run the high availability agent for a PostgreSQL server",
		Long: "Runs the agent with a configuration file, or a directory of them, as Patroni does. Without FILE, the " +
			"configuration\n" +
			"comes from the environment (PATRONI_CONFIGURATION, or the PATRONI_* variables).",
		Version:       version.Release + " (speaks Patroni " + version.Patroni + ")" + version.BuildSuffix(),
		SilenceErrors: true,
		SilenceUsage:  true,
		Args:          cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			from := config.Options{Environ: environ}
			if len(args) > 0 {
				from.Path = args[0]
			}
			if done, err := generating.run(cmd, from); done {
				return err
			}
			if validate {
				cfg, err := validateConfig(cmd.ErrOrStderr(), from, !ignorePorts)
				if err != nil || !printConfig {
					return err
				}
				text, err := cfg.YAML()
				fmt.Fprintf(cmd.OutOrStdout(), "%s", text)
				return err
			}
			if printConfig {
				return errors.New("--print requires --validate-config")
			}
			member := patroni.Config{From: from, Unfenced: unfenced, Kubernetes: kubeconfig.Connect}
			if checkReexec {
				return patroni.CheckReexec(cmd.Context(), member)
			}
			if asShadow {
				return runShadow(cmd.Context(), from, record, cmd.ErrOrStderr())
			}
			return runService(cmd.Context(), member, patroni.ServiceOptions{FlightRecord: record})
		},
	}
	root.SetOut(out)
	root.SetErr(errOut)
	root.SetVersionTemplate("tanist {{.Version}}\n")
	root.Flags().BoolVar(&validate, "validate-config", false, "check the configuration and exit")
	root.Flags().BoolVarP(&ignorePorts, "ignore-listen-port", "i", false,
		"with --validate-config: ignore ports that are in use")
	root.Flags().BoolVarP(&printConfig, "print", "p", false,
		"with --validate-config: print the merged configuration from files and environment, without secrets")
	root.Flags().BoolVar(&unfenced, "unfenced", false,
		"run without the guard process: if the agent dies or hangs, its server keeps accepting writes")
	root.Flags().BoolVar(&asShadow, "shadow", false,
		"run beside the tanist or Patroni agent that manages this member: change nothing, and log what this agent "+
			"would do")
	root.Flags().BoolVar(&checkReexec, "check-reexec", false,
		"check that this binary could take over from the running agent, and print its release")
	_ = root.Flags().MarkHidden("check-reexec") // the flag exists
	root.MarkFlagsMutuallyExclusive("shadow", "unfenced")
	root.MarkFlagsMutuallyExclusive("shadow", "validate-config")
	root.Flags().StringVar(&record, "flight-record", "",
		"append the agent's inputs and decisions to this file, as JSON lines")
	generating.addTo(root)
	root.AddCommand(versionCommand(), demoCommand(), replayCommand(), witnessCommand(environ), routeCommand())
	root.AddCommand(initCommand(environ), joinCommand(), manpage.Command("tanistctl"))
	usage.ShortenSwitches(root)
	return root
}

func versionCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version",
		Args:  cobra.NoArgs,
		Run: func(cmd *cobra.Command, _ []string) {
			fmt.Fprintf(cmd.OutOrStdout(), "tanist %s\n", cmd.Root().Version)
		},
	}
}

// validateConfig reports all problems of the configuration at once.
func validateConfig(w io.Writer, from config.Options, ports bool) (*config.Config, error) {
	checks := config.Checks{Programs: true, Files: true, Ports: ports, Logins: true, Slots: true}
	cfg, warnings, err := config.LoadAgent(from, checks)
	if cfg != nil && cfg.Witness {
		cfg, warnings, err = etcdmember.LoadWitness(from, checks)
	}
	for _, warning := range warnings {
		fmt.Fprintf(w, "warning: %s\n", warning)
	}
	if err == nil && !cfg.Witness {
		settings, _ := cfg.Dynamic(nil) // Load has reported what cannot be used
		for _, notice := range settings.Notices {
			fmt.Fprintf(w, "warning: %s\n", notice)
		}
	}
	return cfg, err
}
