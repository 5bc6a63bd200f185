package state

import "time"

// Delays records how late the node was for its own timers. That shows a shortage of CPU time, and
// depends on neither the network nor the disk.
type Delays struct {
	IsKept bool      // false in the flight records of releases before 0.7.0
	Due    time.Time // when the next step is due
	Latest [3]Delay  `json:",omitzero"` // the oldest comes first
}

// Delay is a step that came late.
type Delay struct {
	At time.Time
	By time.Duration
}

const (
	// minDelay is more than an ordinary CPU quota causes, whose period is 100 ms.
	minDelay = 150 * time.Millisecond
	// delayMemory is how long a delay counts.
	delayMemory = time.Minute
	// waitsPerRequest is about how often a request has to wait for the CPU.
	waitsPerRequest = 10
)

// NoteStep records a step of the node at now.
func (d *Delays) NoteStep(now time.Time) {
	if by := now.Sub(d.Due); d.IsKept && !d.Due.IsZero() && by >= minDelay {
		d.Latest = [...]Delay{d.Latest[1], d.Latest[2], {now, by}}
	}
}

// Allowance is how much longer a request may take because this node is short of CPU time. It is 0
// unless delays recur: after a single pause, a machine is as fast as before.
func (d *Delays) Allowance(now time.Time) time.Duration {
	if now.Sub(d.Latest[0].At) > delayMemory {
		return 0
	}
	a, b, c := d.Latest[0].By, d.Latest[1].By, d.Latest[2].By
	median := max(min(a, b), min(max(a, b), c))
	return waitsPerRequest * median
}
