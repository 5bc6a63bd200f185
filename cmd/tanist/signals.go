package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"

	"github.com/tanist-ha/tanist/cmd/tanist/internal/logging"
)

// catchSignals makes signals arrive on the channel instead of ending the process. Early ones wait
// there.
func catchSignals() (signals chan os.Signal, release func()) {
	signals = make(chan os.Signal, 8)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP)
	return signals, func() { signal.Stop(signals) }
}

// handleSignals reads the configuration again at SIGHUP and ends the agent in order at SIGTERM or
// SIGINT. At the second one of these it ends at once and leaves PostgreSQL as it is. It returns
// when ctx ends.
func (s *service) handleSignals(ctx context.Context, signals <-chan os.Signal) {
	asked := false
	for {
		select {
		case <-ctx.Done():
			return
		case sig := <-signals:
			switch {
			case asked && sig != syscall.SIGHUP:
				s.log.Error("asked to end a second time: exiting immediately, PostgreSQL is left as it is")
				os.Exit(1)
			case asked:
			case sig == syscall.SIGHUP:
				_ = s.reload() // it is in the log
			default:
				asked = true
				s.log.Info("asked to end; a second signal exits immediately", "signal", sig.String())
				notify(stoppingState)
				s.stop(errAsked)
			}
		}
	}
}

// reload reads the configuration again, at SIGHUP and at POST /reload. What cannot be taken is in
// the log, and returned for those who have asked.
func (s *service) reload() error {
	a := s.agent.Load()
	if a == nil {
		return nil // it has not begun: a later start reads what there is then
	}
	notify(reloadingState())
	defer notify(readyState)
	err := a.Reload()
	s.level.Set(logging.Level(a.File().Log.Level))
	return err
}
