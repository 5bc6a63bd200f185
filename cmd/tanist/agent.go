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
	"github.com/tanist-ha/tanist/cmd/tanist/internal/logging"
	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/ha/flight"
	"github.com/tanist-ha/tanist/internal/version"
)

// service is one run of the program: the agent, and what the program adds to it.
type service struct {
	log    *slog.Logger
	level  *slog.LevelVar
	stop   func(cause error) // begins the orderly end
	record *flight.Recorder  // nil: none is asked for
	agent  atomic.Pointer[patroni.Agent]
}

// options are those of the command line.
type options struct {
	record   string // file of the flight record; "": none
	unfenced bool   // run without a guard
}

// runAgent runs until a signal or an error ends it. It returns nil after an orderly end.
func runAgent(ctx context.Context, from config.Options, how options, stderr io.Writer) error {
	cfg, warnings, err := config.LoadAgent(from, config.Checks{Programs: true, Files: true})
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
	s := &service{stop: stop}
	var output io.Closer
	if s.log, s.level, output, err = newLogger(cfg.Log, stderr); err != nil {
		return err
	}
	if output != nil {
		defer output.Close()
	}
	s.log.Info("tanist "+version.Release, "name", cfg.Name, "scope", cfg.Scope, "pid", os.Getpid(), "event", "start")
	for _, w := range warnings {
		s.log.Warn(w.String(), "event", "config-warning")
	}
	if err = s.run(ctx, from, cfg, how, signals); err != nil {
		s.logFatal(err)
	}
	return err
}

// logFatal puts what ends the agent into the log, which may be a file that stderr does not reach.
func (s *service) logFatal(err error) {
	attrs := []any{"event", "fatal"}
	var advice interface{ Hint() string }
	if errors.As(err, &advice) && advice.Hint() != "" {
		attrs = append(attrs, "hint", advice.Hint())
	}
	s.log.Log(context.Background(), logging.LevelCritical, err.Error(), attrs...)
}

// run makes the agent and waits for its end.
func (s *service) run(
	ctx context.Context, from config.Options, cfg *config.Config, how options, signals <-chan os.Signal,
) error {
	if err := s.openRecord(how.record); err != nil {
		return err
	}
	defer s.closeRecord()

	services, end := context.WithCancel(context.WithoutCancel(ctx)) // they serve the agent until it has ended
	var work sync.WaitGroup
	defer work.Wait()
	defer end()
	work.Go(func() { s.handleSignals(services, signals) })
	a, err := patroni.New(ctx, patroni.Config{From: from, File: cfg, Unfenced: how.unfenced, Logger: s.log, Change: s.change})
	switch lacking := (*agent.GuardError)(nil); {
	case err != nil && errors.Is(context.Cause(ctx), errAsked): // while it began
		return nil
	case errors.As(err, &lacking):
		return &hinted{err, "if no guard can run here, use --unfenced; a killed or frozen agent then leaves its server writable"}
	case err != nil:
		return err
	}
	s.agent.Store(a)
	work.Go(func() { s.tellSystemd(services) })
	if err = a.Run(ctx); err == nil {
		err = endCause(ctx)
	}
	if err == nil {
		s.log.Info("shut down cleanly")
	}
	return err
}

// refuseRoot says early and clearly what PostgreSQL would say late.
func refuseRoot(uid int, dataDir string) error {
	if uid != 0 {
		return nil
	}
	return &hinted{errors.New("PostgreSQL refuses to run as root, and so does its agent"),
		"start it as the user that owns " + dataDir + ", on most systems postgres"}
}

// change adds what the command line and this program have to what the file says.
func (s *service) change(c *agent.Config) {
	if s.record != nil {
		c.Node.Recorder = s.record
	}
	c.REST.Reload = s.reload
}

// openRecord begins the flight record, if one is asked for.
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
