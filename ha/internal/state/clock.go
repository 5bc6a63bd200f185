package state

import (
	"fmt"
	"time"
)

func (j ClockJump) String() string {
	if j.At.IsZero() {
		return "the wall clock has not jumped"
	}
	way := "ahead"
	if j.By < 0 {
		way = "back"
	}
	return fmt.Sprintf("the wall clock jumped %s by %s at %s; no decision depends on it", way, j.By.Abs().Round(time.Millisecond), j.At.Format(time.RFC3339))
}
