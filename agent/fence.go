package agent

import (
	"fmt"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/bootclock"
	"github.com/tanist-ha/tanist/ha/guard"
	"github.com/tanist-ha/tanist/postgres/instance"
)

// fence is what ends the server when the agent cannot.
type fence struct {
	ha.Fence
	launcher instance.Launcher // nil: servers are started without a guard
	close    func() error      // nil: the fence is the caller's
}

// newFence starts the guard, idle. An agent without one has to be asked for.
func newFence(cfg Config, clock *bootclock.Clock) (fence, error) {
	log := cfg.Node.Logger
	if given := cfg.Node.Fence; given != nil {
		launcher, _ := given.(instance.Launcher)
		return fence{Fence: given, launcher: launcher}, nil
	}
	if cfg.Unfenced {
		log.Warn("unfenced: if this agent dies or hangs, its server stays writable after another one is promoted")
		return fence{Fence: ha.Unfenced{}}, nil
	}
	g, err := guard.New(guard.Config{Boottime: clock.Boottime, Logger: log})
	if err != nil {
		return fence{}, &GuardError{fmt.Errorf("start the guard: %w", err)}
	}
	return fence{g, g, g.Close}, nil
}

// GuardError says that no guard could be started. Config.Unfenced runs without one.
type GuardError struct{ Err error }

func (e *GuardError) Error() string { return e.Err.Error() }

// Unwrap is the cause.
func (e *GuardError) Unwrap() error { return e.Err }
