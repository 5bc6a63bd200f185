package guardproc

import (
	"time"

	"golang.org/x/sys/unix"
)

// now returns CLOCK_BOOTTIME, which includes the time that the machine was suspended.
func now() time.Duration {
	var ts unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_BOOTTIME, &ts) // cannot fail: set-up has tried it
	return time.Duration(ts.Nano())
}

// clockTick is the unit of start times in /proc: USER_HZ, which is 100 on every architecture that
// Go runs Linux on.
const clockTick = 10 * time.Millisecond

// toClockTicks converts t to the unit of start times in /proc.
func toClockTicks(t time.Duration) uint64 { return uint64(t / clockTick) }

// pause sleeps in a system call, without involving the Go scheduler's timers.
func pause(d time.Duration) {
	_, _ = unix.Poll(nil, int(d/time.Millisecond))
}
