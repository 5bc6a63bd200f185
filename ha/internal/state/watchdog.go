package state

import "time"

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
