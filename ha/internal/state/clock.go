package state

import (
	"fmt"
	"time"
)

// ClockJump is a jump of the machine's wall clock against the node's own. Nothing is decided by the
// wall clock, but a machine that was frozen may show it in this way only.
type ClockJump struct {
	At time.Time     // zero: there was none
	By time.Duration // negative: back
}

// String describes the jump in a sentence.
func (j ClockJump) String() string {
	if j.At.IsZero() {
		return "the wall clock has not jumped"
	}
	way := "ahead"
	if j.By < 0 {
		way = "back"
	}
	return fmt.Sprintf("the wall clock jumped %s by %s at %s; no decision depends on it",
		way, j.By.Abs().Round(time.Millisecond), j.At.Format(time.RFC3339))
}
