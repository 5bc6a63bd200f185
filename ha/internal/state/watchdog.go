package state

import "time"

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

// WatchdogView is the state of the watchdog, by its responses.
type WatchdogView struct {
	State      WatchdogState
	Order      WatchdogOrder // the last one that was acknowledged; zero: it is not armed
	End        time.Time     // the machine is not reset before; zero: the device does not run
	Failed     time.Time     // when an order was last refused; zero after an accepted one
	Problem    string        // why the last order was refused
	Checked    time.Time     // when we last checked whether it could be armed
	Lacks      string        // why it could not be armed at the last check
	Used       time.Time     // the newest renewal that an acknowledged order has rested on
	Tried      time.Duration // the timeout last requested of a running device
	StopFailed time.Time     // last failed attempt to stop it
}
