package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"
	"github.com/spf13/cobra"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/internal/config/wire"
	"github.com/tanist-ha/tanist/internal/etcd/etcdmember"
	"github.com/tanist-ha/tanist/internal/log/logging"
	"github.com/tanist-ha/tanist/internal/version"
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
			checks := config.Checks{Files: true, Ports: validate && !ignorePorts}
			if !validate {
				return runWitness(cmd.Context(), from, checks, cmd.ErrOrStderr())
			}
			_, warnings, err := loadWitness(from, checks)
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

func loadWitness(from config.Options, checks config.Checks) (*config.Config, []config.Warning, error) {
	cfg, warnings, err := config.LoadWitness(from, checks)
	if err == nil {
		_, err = etcdmember.New(cfg.EmbedEtcd, nil)
	}
	return cfg, warnings, err
}

// witness is one run of a member without a server.
type witness struct {
	from   config.Options
	member *etcdmember.Member
	log    *slog.Logger
	level  *slog.LevelVar
	stop   func(cause error)
}

func runWitness(ctx context.Context, from config.Options, checks config.Checks, stderr io.Writer) error {
	cfg, warnings, err := loadWitness(from, checks)
	if err != nil {
		return err
	}
	signals, release := catchSignals()
	defer release()
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	w := &witness{from: from, stop: stop}
	var endLog func()
	if w.log, w.level, endLog, err = newLogger(cfg.Log, stderr); err != nil {
		return err
	}
	defer endLog()
	w.log.Info("tanist "+version.Release+", a witness",
		"name", cfg.EmbedEtcd.Name, "scope", cfg.Scope, "pid", os.Getpid(), "event", "start")
	for _, warning := range warnings {
		w.log.Warn(warning.String(), "event", "config-warning")
	}
	// A reload needs the member, and may come while the volume is still awaited.
	if w.member, err = etcdmember.New(cfg.EmbedEtcd, w.log); err != nil {
		return err
	}
	services, end := context.WithCancel(ctx)
	var work sync.WaitGroup
	defer work.Wait()
	defer end()
	work.Go(func() { w.handleSignals(services, signals) })
	if systemMounts.awaitVolumes(ctx, cfg, w.log) != nil {
		return shutdownError(ctx)
	}
	if err := cmp.Or(wire.CheckNewSecret(cfg), wire.CheckNewEtcdMember(cfg, warnings)); err != nil {
		return err
	}
	if err := wire.IssueFiles(cfg); err != nil {
		return err
	}
	w.member.SetAgent(cfg.Scope, cfg.EmbedEtcd.Name, "")
	work.Go(func() { w.serveSystemd(services) })
	w.member.Run(ctx)
	if err := shutdownError(ctx); err != nil {
		return err
	}
	w.log.Info("shut down cleanly")
	return nil
}

func (w *witness) handleSignals(ctx context.Context, signals <-chan os.Signal) {
	for {
		select {
		case <-ctx.Done():
			return
		case s := <-signals:
			if s == syscall.SIGHUP {
				w.reload()
				continue
			}
			w.log.Info("asked to end", "signal", s.String())
			notifySystemd(stoppingState)
			w.stop(errShutdownRequested)
		}
	}
}

// reload applies the only settings that can change while a member runs.
func (w *witness) reload() {
	notifySystemd(reloadingState())
	defer notifySystemd(readyState)
	cfg, _, err := loadWitness(w.from, config.Checks{Files: true})
	if err != nil {
		w.log.Error("the configuration was not reloaded; the previous one stays in effect", "error", err)
		return
	}
	w.level.Set(logging.Level(cfg.Log.Level))
	w.member.Reload(cfg.EmbedEtcd)
	w.log.Info("the log level was reloaded; " +
		"other settings, except initial_cluster_state, take effect when the witness is restarted")
}

// serveSystemd reports that the witness is ready once its member has joined, and then pings the
// service manager's watchdog as long as the member responds. Waiting for other members is no reason
// for a restart.
func (w *witness) serveSystemd(ctx context.Context) {
	select {
	case <-w.member.Started():
	case <-ctx.Done():
		return
	}
	notifySystemd(readyState)
	interval, err := daemon.SdWatchdogEnabled(false)
	if err != nil || interval == 0 {
		return
	}
	ticker := time.NewTicker(interval / 2)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			one, done := context.WithTimeout(ctx, interval/4)
			if w.member.IsHealthy(one) {
				notifySystemd(daemon.SdNotifyWatchdog)
			}
			done()
		}
	}
}
