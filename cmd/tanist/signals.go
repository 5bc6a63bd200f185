package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"

	"github.com/tanist-ha/tanist/internal/log/logging"
)

// catchSignals makes signals arrive on the channel instead of ending the process. Early ones wait
// there.
func catchSignals() (signals chan os.Signal, release func()) {
	signals = make(chan os.Signal, 8)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP)
	// Otherwise a line for a log whose reader has gone would end the process. Ignoring the signal
	// would pass that on to the programs that the agent starts.
	brokenPipes := make(chan os.Signal, 1)
	signal.Notify(brokenPipes, syscall.SIGPIPE)
	return signals, func() { signal.Stop(signals); signal.Stop(brokenPipes) }
}

// handleSignals reloads the configuration at SIGHUP, and shuts the agent down cleanly at SIGTERM or
// SIGINT. At a second SIGTERM or SIGINT it exits at once and leaves PostgreSQL as it is. It returns
// when ctx ends.
func (s *service) handleSignals(ctx context.Context, signals <-chan os.Signal) {
	for {
		select {
		case <-ctx.Done():
			return
		case sig := <-signals:
			switch {
			case s.isStopping.Load() && sig != syscall.SIGHUP:
				s.log.Error("asked to end a second time: exiting immediately, PostgreSQL is left as it is")
				os.Exit(1)
			case s.isStopping.Load():
			case sig == syscall.SIGHUP:
				_ = s.reload() // it is in the log
			default:
				s.isStopping.Store(true)
				s.log.Info("asked to end; a second signal exits immediately", "signal", sig.String())
				notifySystemd(stoppingState)
				s.stop(errShutdownRequested)
			}
		}
	}
}

// reload reads the configuration again, at SIGHUP and at POST /reload. An error is both logged and
// returned.
func (s *service) reload() error {
	a := s.agent.Load()
	if a == nil {
		return nil // still starting: a later start reads the configuration anyway
	}
	notifySystemd(reloadingState())
	defer notifySystemd(readyState)
	err := a.Reload()
	s.level.Set(logging.Level(a.File().Log.Level))
	return err
}
