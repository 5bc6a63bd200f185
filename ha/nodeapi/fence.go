package nodeapi

import (
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// FenceOrder gives a fence its deadlines.
type FenceOrder struct {
	Postmaster       *postgres.Postmaster // nil: the one that is about to be started
	Fast, Quit, Kill time.Time            // when to end the server, gently first (Budget)
	At               time.Time            // when the order was made
}

// FenceLoss is the end of a fence.
type FenceLoss struct {
	Cause string
	Fired bool // it has stopped the server because its deadline passed
}

// WatchdogOrder arms a watchdog, or keeps it alive.
type WatchdogOrder struct {
	Timeout     time.Duration // the device's timeout, in whole seconds
	Least, Most time.Duration // acceptable timeouts; Most 0: any, as the device cannot be stopped
	// Before is the latest start at which the device does not outlive our authority; zero for any
	// time.
	Before time.Time
	// At is when the order was made. The machine is not reset before At plus the device's timeout.
	At time.Time
	// Renewal is when the renewal behind the order was sent; zero if the server cannot write.
	Renewal time.Time
}

// WatchdogState is the state of a watchdog device.
type WatchdogState struct {
	Running bool          // the machine is reset unless the device is kept alive
	Timeout time.Duration `json:",omitempty"` // its timeout
	Endless bool          `json:",omitempty"` // it cannot be stopped
}
