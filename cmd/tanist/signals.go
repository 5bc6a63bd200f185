package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"

	"github.com/tanist-ha/tanist/agent/patroni"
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
func handleSignals(ctx context.Context, signals <-chan os.Signal, s *patroni.Service, stop func()) {
	isStopping := false
	for {
		select {
		case <-ctx.Done():
			return
		case sig := <-signals:
			switch {
			case isStopping && sig != syscall.SIGHUP:
				s.Logger().Error("asked to end a second time: exiting immediately, PostgreSQL is left as it is")
				os.Exit(1)
			case isStopping:
			case sig == syscall.SIGHUP:
				_ = s.Reload() // it is in the log
			default:
				isStopping = true
				s.Logger().Info("asked to end; a second signal exits immediately", "signal", sig.String())
				stop()
				notifySystemd(stoppingState)
			}
		}
	}
}
