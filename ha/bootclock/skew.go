package bootclock

import "time"

// Skew is how far the machine's wall clock is ahead of Now. It starts at zero. Time synchronisation
// slews it, and it jumps when an operator sets the clock or a hypervisor has frozen the machine.
// ha.Node reports its jumps.
func (c *Clock) Skew() time.Duration { return skew(time.Now, c.Now) }

// skew reads both clocks again if the process has lost the CPU between them.
func skew(wall, own func() time.Time) time.Duration {
	for {
		before, at, after := own(), wall().Round(0), own()
		if after.Sub(before) < 100*time.Millisecond {
			return at.Sub(after)
		}
	}
}
