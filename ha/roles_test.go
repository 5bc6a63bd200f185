package ha_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
)

func TestRoleChanges(t *testing.T) {
	const all = "->uninitialized uninitialized->replica replica->primary primary->demoted"
	t.Run("a slow OnRole is told all of them, and delays nobody", inBubble(func(t *testing.T) {
		var reported []string
		r := startNode(t, &fakeServer{}, func(c *ha.Config) {
			c.OnRole = func(old, now dcs.Role, s *ha.Status) {
				time.Sleep(time.Second)
				if s.Role != now {
					t.Errorf("status has %s, and the change leads to %s", s.Role, now)
				}
				reported = append(reported, string(old+"->"+now))
			}
		})
		began := time.Now()
		r.waitUntilLeading()
		if took := time.Since(began); took >= time.Second {
			t.Errorf("leading after %s", took)
		}
		r.shutDown()
		if got := strings.Join(reported, " "); got != all {
			t.Errorf("told %q, want %q", got, all)
		}
	}))
	t.Run("OnRole that never returns does not keep the node", inBubble(func(t *testing.T) {
		ever := make(chan struct{})
		r := startNode(t, &fakeServer{}, func(c *ha.Config) {
			c.OnRole = func(dcs.Role, dcs.Role, *ha.Status) { <-ever }
		})
		r.waitUntilLeading()
		r.shutDown()
		close(ever)
	}))
	t.Run("a loop begins with what brought the present role", inBubble(func(t *testing.T) {
		r := startNode(t, &fakeServer{}, nil)
		r.waitUntilLeading()
		changes := r.Changes(t.Context())
		r.shutDown()
		var got []string
		for c := range changes {
			got = append(got, string(c.Old+"->"+c.New))
		}
		if want := strings.Fields(all)[2:]; !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}))
}
