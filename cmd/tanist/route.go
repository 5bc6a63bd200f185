package main

import (
	"context"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/tanist-ha/tanist/internal/log/logging"
	"github.com/tanist-ha/tanist/internal/log/logqueue"
	"github.com/tanist-ha/tanist/internal/proxy/pgbouncer"
	"github.com/tanist-ha/tanist/internal/version"
	"github.com/tanist-ha/tanist/route"
)

func routeCommand() *cobra.Command {
	var validate bool
	follow := &cobra.Command{
		Use:   "pgbouncer FILE",
		Short: "Keep PgBouncer pointed at the primary, and pause it for planned stops",
		Long: "Runs beside PgBouncer. Before a switchover, a restart or the shutdown of the primary it pauses the\n" +
			"databases, and resumes them on the next primary, so that clients in transaction mode see no error.\n" +
			"It needs the members' REST APIs, and no access to the DCS. FILE looks like this:\n\n" +
			"  members: [https://10.0.0.1:8008, https://10.0.0.2:8008, https://10.0.0.3:8008]\n" +
			"  restapi: {username: monitor, password: PASSWORD, cacert: /etc/pgbouncer/tanist/ca.crt}\n" +
			"  pgbouncer:\n" +
			"    console: host=/var/run/postgresql port=6432 user=pgbouncer\n" +
			"    file: /etc/pgbouncer/tanist/databases.ini  # pgbouncer.ini ends with %include of it\n" +
			"    databases:\n" +
			"      app: dbname=app pool_size=20\n\n" +
			"restapi has the credentials that `tanistctl monitor-user` prints, and the CA certificate that\n" +
			"`tanistctl certificate` writes.\n" +
			"Optional keys: name, hold_timeout, and restapi, which may also have certfile and keyfile.",
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			cfg, warnings, err := pgbouncer.Load(args[0])
			for _, warning := range warnings {
				cmd.PrintErrln("warning:", warning)
			}
			if err != nil || validate {
				return err
			}
			return followWithPgBouncer(cmd.Context(), cfg, cmd.ErrOrStderr())
		},
	}
	follow.Flags().BoolVar(&validate, "validate-config", false, "check FILE and exit")
	cmd := &cobra.Command{
		Use:   "route",
		Short: "Make a connection pooler follow the primary",
		Args:  cobra.NoArgs,
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(follow)
	return cmd
}

func followWithPgBouncer(ctx context.Context, cfg *pgbouncer.Config, stderr io.Writer) error {
	ctx, stop := signal.NotifyContext(ctx, syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP)
	defer stop()
	log := logqueue.Wrap(logging.New(logging.Options{Output: stderr, Level: new(slog.LevelVar)}))
	defer logqueue.Flush(log)
	pool, err := pgbouncer.Open(ctx, cfg, log)
	if err != nil {
		return err
	}
	defer pool.Close()
	log.Info("tanist "+version.Release+", for PgBouncer", "pid", os.Getpid(), "event", "start")
	cfg.Route.Logger = log
	return route.Follow(ctx, cfg.Route, pool)
}
