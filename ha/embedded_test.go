package ha_test

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/version"
	"github.com/tanist-ha/tanist/postgres"
)

// A member key without a release is taken for one of Patroni.
func TestNodeNamesItsRelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startNode(t, &fakeServer{}, nil)
		r.waitUntilLeading()
		if got := r.Status().Member.Tanist; got != version.Release {
			t.Errorf("the member key names the release %q", got)
		}
		r.shutDown()
	})
}

// countingServer ends the test if it is observed in an endless loop.
type countingServer struct {
	*fakeServer
	observations int
}

func (c *countingServer) Observe(ctx context.Context) postgres.Observation {
	if c.observations++; c.observations > 10000 {
		panic("the node observes its server again and again")
	}
	return c.fakeServer.Observe(ctx)
}

// In a bubble, a vacancy and the observation that follows it have the same clock reading.
func TestElectionOnAClockThatStandsStill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startNode(t, &countingServer{fakeServer: &fakeServer{}}, nil)
		r.waitUntilLeading()
		for _, id := range r.store.Sessions() {
			r.store.EndSession(id)
		}
		r.waitFor("an election", func(s *ha.Status) bool { return s.RuleCounts["vacant.acquire"] > 0 })
		r.waitUntilLeading()
		r.shutDown()
	})
}
