package main

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"

	"github.com/tanist-ha/tanist/agent"
	"github.com/tanist-ha/tanist/agent/patroni"
	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/config/kubeconfig"
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/flight"
	"github.com/tanist-ha/tanist/internal/hinted"
	"github.com/tanist-ha/tanist/internal/log/logging"
	"github.com/tanist-ha/tanist/internal/setup/join"
	"github.com/tanist-ha/tanist/internal/version"
)

// service is one run of the program: the agent, and what the program adds to it.
type service struct {
	log    *slog.Logger
	level  *slog.LevelVar
	stop   func(cause error) // begins a clean shutdown
	record *flight.Recorder  // nil without --flight-record
	agent  atomic.Pointer[patroni.Agent]

	isStopping atomic.Bool // a signal has asked for the shutdown

	program  installedProgram
	environ  []string
	reexecMu sync.Mutex // held while a move to another program is prepared
}

// agentFlags are the command-line flags of the agent.
type agentFlags struct {
	record   string // file of the flight record, empty if none
	unfenced bool   // run without a guard

	checkReexec bool // only check that this program could take over
}

// runAgent runs until a signal or an error stops it. It returns nil after a clean shutdown.
func runAgent(ctx context.Context, from config.Options, flags agentFlags, stderr io.Writer) error {
	cfg, warnings, err := config.LoadAgent(from, config.Checks{Programs: true, Files: true})
	if cfg != nil && cfg.Witness {
		return runWitness(ctx, from, config.Checks{Files: true}, stderr)
	}
	if err != nil {
		return err
	}
	if err := refuseRoot(os.Geteuid(), cfg.PostgreSQL.DataDir); err != nil {
		return err
	}
	signals, release := catchSignals()
	defer release()
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	s := &service{stop: stop, environ: from.Environ}
	if s.program, err = findInstalledProgram(os.Args[0]); err != nil {
		return err
	}
	reapInheritedChildren()
	var endLog func()
	if s.log, s.level, endLog, err = newLogger(cfg.Log, stderr); err != nil {
		return err
	}
	defer endLog()
	s.log.Info("tanist "+version.Release, "name", cfg.Name, "scope", cfg.Scope, "pid", os.Getpid(), "event", "start")
	for _, w := range warnings {
		s.log.Warn(w.String(), "event", "config-warning")
	}
	member := patroni.Config{From: from, File: cfg, Warnings: warnings, Kubernetes: kubeconfig.Connect}
	if err = s.run(ctx, member, flags, signals); err != nil {
		s.logFatal(err)
	}
	return err
}

// logFatal logs the error that stops the agent. The log may be a file that stderr does not reach.
func (s *service) logFatal(err error) {
	attrs := []any{"event", "fatal"}
	if hint := hinted.Hint(err); hint != "" {
		attrs = append(attrs, "hint", hint)
	}
	s.log.Log(context.Background(), logging.LevelCritical, err.Error(), attrs...)
}

// run creates the agent and waits until it stops.
func (s *service) run(ctx context.Context, cfg patroni.Config, flags agentFlags, signals <-chan os.Signal) error {
	if err := s.openRecord(flags.record); err != nil {
		return err
	}
	defer s.closeRecord()

	// These goroutines must keep running while the agent shuts down.
	services, end := context.WithCancel(context.WithoutCancel(ctx))
	var work sync.WaitGroup
	defer work.Wait()
	defer end()
	work.Go(func() { s.handleSignals(services, signals) })
	if systemMounts.awaitVolumes(ctx, cfg.File, s.log) != nil {
		return shutdownError(ctx)
	}
	cfg.Unfenced, cfg.Logger = flags.unfenced, s.log
	cfg.Change = func(c *agent.Config) { s.extendConfig(c, cfg.From) }
	a, err := patroni.New(ctx, cfg)
	switch guardErr := (*agent.GuardError)(nil); {
	case err != nil && errors.Is(context.Cause(ctx), errShutdownRequested): // stopped during startup
		return nil
	case errors.As(err, &guardErr):
		return hinted.Wrap(err,
			"if the guard cannot run here, use --unfenced; if the agent is then killed or frozen, its server keeps "+
				"accepting writes")
	case err != nil:
		return err
	}
	s.agent.Store(a)
	work.Go(func() { s.serveSystemd(services) })
	go s.program.watch(services, a.Node()) // not awaited: the program's disk may hang
	if err = a.Run(ctx); err == nil {
		err = shutdownError(ctx)
	}
	if err == nil {
		s.log.Info("shut down cleanly")
	}
	return err
}

// refuseRoot fails early and clearly if the agent runs as root, which PostgreSQL would refuse
// later.
func refuseRoot(uid int, dataDir string) error {
	if uid != 0 {
		return nil
	}
	return hinted.Wrap(errors.New("PostgreSQL refuses to run as root, and so does its agent"),
		"start it as the user that owns "+dataDir+", on most systems postgres")
}

// extendConfig adds the flight recorder and the REST hooks to the configuration from the file.
func (s *service) extendConfig(c *agent.Config, from config.Options) {
	if s.record != nil {
		c.Node.Recorder = s.record
	}
	c.REST.Reload, c.REST.Reexec = s.reload, s.reexec
	c.REST.Join = join.NewHandler(from, c.Store, dcs.Prefix(c.Namespace, c.Scope), c.Logger)
}

// openRecord opens the flight record, unless file is empty.
func (s *service) openRecord(file string) (err error) {
	if file != "" {
		s.record, err = flight.Open(flight.Options{File: file, Logger: s.log})
	}
	return err
}

func (s *service) closeRecord() {
	if s.record == nil {
		return
	}
	if err := s.record.Close(); err != nil {
		s.log.Warn("the flight record could not be closed", "error", err)
	}
}
