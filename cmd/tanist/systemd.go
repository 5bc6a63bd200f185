package main

import (
	"context"
	"strconv"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"
	"golang.org/x/sys/unix"
)

// States that are sent to the service manager.
const (
	readyState    = daemon.SdNotifyReady
	stoppingState = daemon.SdNotifyStopping
)

// reloadingState carries the time that systemd demands, in microseconds of CLOCK_MONOTONIC.
func reloadingState() string {
	var ts unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_MONOTONIC, &ts); err != nil {
		return daemon.SdNotifyReloading
	}
	return daemon.SdNotifyReloading + "\nMONOTONIC_USEC=" + strconv.FormatInt(ts.Nano()/1000, 10)
}

// notifySystemd sends a state to the service manager, if there is one. A failure is ignored,
// because the next change sends a state again.
func notifySystemd(state string) { _, _ = daemon.SdNotify(false, state) }

// notifyReloading reports a reload. After a reexec, the new binary reports that it is ready.
func notifyReloading() (done func()) {
	notifySystemd(reloadingState())
	return func() { notifySystemd(readyState) }
}

// serveSystemd reports that the member is ready, and then pings the service manager's watchdog as
// long as the member is alive.
func serveSystemd(ctx context.Context, isAlive func(context.Context) bool) {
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
			if isAlive(one) {
				notifySystemd(daemon.SdNotifyWatchdog)
			}
			done()
		}
	}
}
