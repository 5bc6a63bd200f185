package bootclock

import "time"

// Skew is how far the machine's wall clock is ahead of Now. It starts at zero. Time synchronisation
// slews it, and it jumps when an operator sets the clock or a hypervisor has frozen the machine.
// ha.Node reports its jumps.
func (c *Clock) Skew() time.Duration { return time.Now().Round(0).Sub(c.Now()) }
