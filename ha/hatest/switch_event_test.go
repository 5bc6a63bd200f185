package hatest

import (
	"testing"
	"time"
)

// TestEventOfASwitchHasItsWholeDowntime compares the event with what the servers did. The stop and
// pg_upgrade take place while the leader still holds its key.
func TestEventOfASwitchHasItsWholeDowntime(t *testing.T) {
	t.Parallel()
	for name, s := range map[string]switchoverStory{
		"upgrade":          beginUpgrade(t, "", false).switchoverStory,
		"upgrade rollback": beginUpgrade(t, "", true).switchoverStory,
		"restore":          beginRestore(t, "", false).switchoverStory,
		"restore rollback": beginRestore(t, "", true).switchoverStory,
	} {
		w := s.w
		w.node("a").server.Faults.Slow = 3 * time.Second
		var down time.Duration
		for end := w.clock.Now.Add(40 * time.Second); w.clock.Now.Before(end); {
			before, isDown := w.clock.Now, w.writableNode() == nil
			if !w.clock.Step(end) {
				break
			}
			if w.checkInvariants(); isDown {
				down += w.clock.Now.Sub(before)
			}
		}
		c, _ := w.cluster()
		e := c.Events[len(c.Events)-1]
		if e.Unwritable == 0 || e.Estimated || e.Unwritable < down-time.Second/2 || e.Unwritable > down+3*time.Second {
			t.Errorf("%s: no primary for %v, and the event is %+v", name, down, e)
		}
	}
}
