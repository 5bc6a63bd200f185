package ha_test

import (
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
)

func TestForgottenPause(t *testing.T) {
	for want, config := range map[string]string{
		"maintenance mode has been on for": `{"pause":true}`,
		"a has been paused for":            `{"tanist":{"paused_members":{"a":true}}}`,
	} {
		t.Run(want, inBubble(func(t *testing.T) {
			var store *dcs.Client
			r := startNode(t, &fakeServer{}, func(c *ha.Config) {
				store = c.Store.(*dcs.Client)
				c.Parse = func(raw []byte) (ha.Settings, error) { return ha.Merge(ha.DefaultSettings(), raw) }
			})
			r.waitUntilLeading()
			time.Sleep(time.Minute)
			if err := store.PutConfig(t.Context(), r.Status().Cluster.Config.Version, []byte(config)); err != nil {
				t.Fatal(err)
			}
			for _, times := range []int{0, 1, 1} {
				time.Sleep(50 * time.Minute)
				r.log.mu.Lock()
				got := strings.Count(strings.Join(r.log.lines, "\n"), want)
				r.log.mu.Unlock()
				if got != times {
					t.Errorf("at %v it was logged %d times, want %d", r.Now(), got, times)
				}
			}
			r.shutDown()
		}))
	}
}
