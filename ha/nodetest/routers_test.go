package nodetest_test

import (
	"testing"
	"time"
)

// The agent shuts down, which is the one planned stop without a checkpoint before it.
func TestShutdownWaitsForRouters(t *testing.T) {
	for name, acknowledges := range map[string]bool{"acknowledged": true, "timed out": false} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, `{"tanist":{"drain_timeout":10}}`, func(t *testing.T, c *cluster) {
				c.startAll("a", "b")
				a := c.members["a"]
				remove := a.AddRouter("east")
				c.advance(time.Second)
				a.cancel()
				c.advance(5 * time.Second)
				if !a.Status().Draining || !c.isWritable("a") || c.Host("a").Write(1) != nil {
					t.Fatalf("a does not serve clients while it drains: %s", a.Status().Reason.Text)
				}
				if acknowledges {
					remove()
				}
				c.waitFor("b to take writes", func() bool { return c.isWritable("b") })
				counts := a.Status().RuleCounts
				if (counts["drain.done"] == 1) != acknowledges || (counts["drain.late"] == 1) == acknowledges {
					t.Errorf("drain.done fired %d times, drain.late %d", counts["drain.done"], counts["drain.late"])
				}
			})
		})
	}
}
