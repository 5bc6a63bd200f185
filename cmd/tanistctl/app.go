package main

import (
	"bufio"
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tanist-ha/tanist/cmd/internal/manpage"
	"github.com/tanist-ha/tanist/cmd/internal/usage"
	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/config/wire"
	"github.com/tanist-ha/tanist/internal/hinted"
	"github.com/tanist-ha/tanist/internal/log/printable"
	"github.com/tanist-ha/tanist/internal/version"
	"github.com/tanist-ha/tanist/operate"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/rest/restclient"
)

// app is one run of the tool: what it reads and writes, and how it reaches the store and the
// members. Tests set the fields.
type app struct {
	in       *bufio.Reader
	out, err io.Writer
	environ  []string
	now      func() time.Time

	connect func(ctx context.Context, cfg *config.Config) (dcs.Backend, error)
	// sql runs a statement on a member. See runSQL.
	sql func(
		ctx context.Context, to postgres.Conninfo, inRecovery, sql string,
	) (r queryResult, connected bool, err error)

	// changeTimeout bounds the wait for a switchover or failover that was written to the store. If
	// zero, it is derived from loop_wait.
	changeTimeout time.Duration
	// slowStoreAfter is how long list and explain wait for the DCS in silence. Zero means no limit.
	slowStoreAfter time.Duration

	installedGlobs     []string  // globs of the files to try if no configuration is named
	screen             io.Writer // out without escaping, for terminal control sequences
	configFile, dcsURL string    // -c, -d
	insecure           bool      // -k
	cfg                *config.Config
	backend            dcs.Backend     // of all clusters; closed when the command ends
	checkedLegacy      map[string]bool // the scopes that are not in etcd's v2 keyspace
	names              []string        // of the clusters, once clusterNames has read them
	lastRead           string          // the scope of the cluster whose members the command asks
}

// run carries out one command line and returns the exit code.
func (a *app) run(ctx context.Context, args []string) int {
	// Text from members and the store is untrusted, so control characters are escaped.
	a.screen, a.out, a.err = a.out, printable.Writer(a.out), printable.Writer(a.err)
	root := a.root()
	root.SetArgs(args)
	root.SetIn(a.in)
	root.SetOut(a.out)
	root.SetErr(a.err)
	cmd, err := root.ExecuteContextC(ctx)
	if a.backend != nil {
		a.backend.Close() // nothing was written that closing could lose
	}
	// A wrong global option ends the run before the command is known.
	if cmd.Name() == doctorName || cmd == root && slices.Contains(args, doctorName) {
		return a.doctorExit(ctx, err)
	}
	return reportExit(ctx, a.err, err)
}

// root builds the command tree. Global options precede the command, as in patronictl.
func (a *app) root() *cobra.Command {
	root := &cobra.Command{
		Use: "tanistctl [OPTIONS] COMMAND",
		Example: `  tanistctl -c /etc/patroni/patroni.yml list
  tanistctl -d etcd3://10.0.0.7:2379 list batman
  source <(tanistctl completion bash)   # completes commands, clusters and members`,
		Short:            "Show and manage PostgreSQL clusters that tanist or Patroni runs",
		Version:          version.Release + version.BuildSuffix(),
		SilenceErrors:    true,
		SilenceUsage:     true,
		TraverseChildren: true,
		Args: asUsageError(func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				return unknownCommandError(cmd, args[0])
			}
			return nil
		}),
		RunE: func(cmd *cobra.Command, _ []string) error {
			cmd.SetOut(a.err)
			return errors.Join(cmd.Help(), &usageError{cmd, errors.New("missing command")})
		},
	}
	usage.ShortenSwitches(root)
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error { return &usageError{cmd, err} })
	f := root.Flags()
	f.StringVarP(&a.configFile, "config-file", "c", "",
		"configuration file; by default the agent's, if there is one in /etc/tanist or /etc/patroni (env "+
			"PATRONICTL_CONFIG_FILE)")
	f.StringVarP(&a.dcsURL, "dcs-url", "d", "",
		"DCS to use instead of the configured one, as scheme://host:port/namespace (env DCS_URL)")
	f.StringVar(&a.dcsURL, "dcs", "", "the same as --dcs-url")
	f.BoolVarP(&a.insecure, "insecure", "k", false, "do not verify the certificates of members")
	_ = f.MarkHidden("dcs") // the flag exists
	root.AddCommand(
		a.listCommand(), a.topologyCommand(),
		a.switchoverCommand(), a.failoverCommand(), a.explainCommand(), a.doctorCommand(),
		a.configCommand(), a.showConfigCommand(), a.editConfigCommand(),
		a.hbaCommand(), a.monitorUserCommand(), a.haproxyCommand(),
		a.historyCommand(), a.eventsCommand(),
		a.adoptCommand(), a.upgradeCommand(), a.adoptUpgradeCommand(), a.restoreCommand(), a.etcdCommand(),
		a.backupCommand(),
		a.pauseCommand(), a.resumeCommand(),
		a.restartCommand(), a.reinitCommand(), a.reloadCommand(), a.flushCommand(), a.removeCommand(),
		a.tokenCommand(), a.removeMemberCommand(), a.reexecCommand(), a.certificateCommand(),
		a.dsnCommand(), a.queryCommand(),
		a.demoteClusterCommand(), a.promoteClusterCommand(),
		a.versionCommand(), manpage.Command("tanist"),
	)
	checkFlagValues(root)
	return root
}

// getenv looks a variable up in the environment of this run.
func (a *app) getenv(name string) (value string, ok bool) {
	for _, pair := range a.environ {
		if k, v, _ := strings.Cut(pair, "="); k == name {
			value, ok = v, true
		}
	}
	return value, ok
}

// scope returns the name of the cluster: the first argument, or else the configured scope.
func (a *app) scope(args []string) (string, error) {
	if len(args) > 0 && args[0] != "" {
		return args[0], nil
	}
	cfg, err := a.configuration()
	if err != nil {
		return "", err
	}
	if cfg.Scope == "" {
		return "", hinted.Wrap(
			errors.New("no cluster is named"),
			"name it as an argument, or set scope in the configuration file",
		)
	}
	return cfg.Scope, nil
}

// openStore opens the store for all clusters, once per run.
func (a *app) openStore(ctx context.Context) (dcs.Backend, error) {
	if a.backend != nil {
		return a.backend, nil
	}
	cfg, err := a.configuration()
	if err != nil {
		return nil, err
	}
	unscoped := *cfg
	unscoped.Scope = ""
	s, err := a.connect(ctx, &unscoped)
	if err != nil {
		return nil, err
	}
	a.backend, a.checkedLegacy = s, map[string]bool{}
	return s, nil
}

// store is openStore for a cluster that the user has named.
func (a *app) store(ctx context.Context, scope string) (dcs.Backend, error) {
	s, err := a.openStore(ctx)
	if err != nil || a.checkedLegacy[scope] {
		return s, err
	}
	if err := wire.RefuseLegacy(ctx, *a.cfg, scope, s); err != nil {
		return nil, err
	}
	a.checkedLegacy[scope] = true
	return s, nil
}

// fleet returns all clusters of the namespace. client may be nil if no member is asked.
func (a *app) fleet(ctx context.Context, client *restclient.Client) (*operate.Fleet, error) {
	s, err := a.openStore(ctx)
	if err != nil {
		return nil, err
	}
	return operate.New(s, operate.Options{
		Namespace: a.cfg.Namespace, Client: client, Now: a.now, File: wire.Facts(a.cfg),
	}), nil
}

// cluster returns the handle through which a command acts on a cluster.
func (a *app) cluster(ctx context.Context, scope string) (*operate.Cluster, error) {
	client, err := a.restClient()
	if err != nil {
		return nil, err
	}
	return a.clusterWith(ctx, scope, client)
}

func (a *app) clusterWith(ctx context.Context, scope string, client *restclient.Client) (*operate.Cluster, error) {
	if _, err := a.store(ctx, scope); err != nil {
		return nil, err
	}
	fleet, err := a.fleet(ctx, client)
	if err != nil {
		return nil, err
	}
	a.lastRead = scope
	return fleet.Cluster(scope), nil
}

// load reads one cluster. That needs none of the certificates for the members.
func (a *app) load(ctx context.Context, scope string) (dcs.Cluster, error) {
	cluster, err := a.clusterWith(ctx, scope, nil)
	if err != nil {
		return dcs.Cluster{}, err
	}
	return cluster.Keys(ctx)
}

// storeTimeout bounds one request to the store, as retry_timeout bounds the agent's.
const storeTimeout = 10 * time.Second

// timestamp formats the current time as patronictl does at the start of a result line.
func (a *app) timestamp() string { return a.now().Format("2006-01-02 15:04:05.00000") }
