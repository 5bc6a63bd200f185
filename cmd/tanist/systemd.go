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

// serveSystemd reports that the agent is ready, and then pings the service manager's watchdog as
// long as the node's loop runs on time.
func (s *service) serveSystemd(ctx context.Context) {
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
			node := s.agent.Load().Node()
			st := node.Status()
			if node.Now().Before(st.NextLoop.Add(st.Settings.TTL)) {
				notifySystemd(daemon.SdNotifyWatchdog)
			}
		}
	}
}
