package ha_test

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tanist-ha/tanist/ha"
)

// steppedClock is the bubble's time, with a wall clock that the test sets.
type steppedClock struct {
	bubbleClock
	skew *atomic.Int64
}

func (c steppedClock) Skew() time.Duration { return time.Duration(c.skew.Load()) }

// A wall clock that is set is reported in the log and the notices, and the node continues to lead.
// One that is slewed is not reported.
func TestWallClockIsSet(t *testing.T) {
	t.Run("told", inBubble(func(t *testing.T) {
		var skew atomic.Int64
		n := startNode(t, &fakeServer{}, func(c *ha.Config) { c.Clock = steppedClock{skew: &skew} })
		n.waitUntilLeading()
		reported := func(s *ha.Status) bool {
			return slices.ContainsFunc(s.Notices, func(notice string) bool {
				return strings.Contains(notice, "wall clock jumped")
			})
		}
		skew.Store(int64(300 * time.Millisecond))
		time.Sleep(20 * time.Second)
		if reported(n.Status()) {
			t.Error("a clock that is slewed is told")
		}
		skew.Store(int64(time.Hour))
		s := n.waitFor("the jump", reported)
		if !s.Leads(n.Now()) || s.Demotions != 0 {
			t.Error("something was decided by the wall clock")
		}
		synctest.Wait() // the line may come a moment after the status
		n.log.mu.Lock()
		lines := strings.Join(n.log.lines, "\n")
		n.log.mu.Unlock()
		if !strings.Contains(lines, "the wall clock jumped ahead by 59m59.7s") {
			t.Errorf("the log does not tell:\n%s", lines)
		}
		n.shutDown()
	}))
}
