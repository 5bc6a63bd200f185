package ha

import "time"

// WallClock is what a [Clock] may offer beside its own time: how far the machine's wall clock is
// ahead of it. A node reads it with each event. Nothing is decided by the wall clock; but a
// hypervisor that froze the machine may leave no other trace, so a jump is logged, and a forward
// jump makes the node ask the store at once whether it still leads.
type WallClock interface {
	Skew() time.Duration
}

// clockJumpLimit is how far the wall clock may be moved between two events without a word: time
// synchronisation slews it by less.
const clockJumpLimit = time.Second

// jumped returns the jump of the wall clock since the last call, if it is worth an event.
func (n *Node) jumped() (ClockJumped, bool) {
	w, ok := n.cfg.Clock.(WallClock)
	if !ok {
		return ClockJumped{}, false
	}
	skew := w.Skew()
	by, known := skew-n.skew, n.skewed
	n.skew, n.skewed = skew, true
	return ClockJumped{By: by}, known && by.Abs() >= clockJumpLimit
}
