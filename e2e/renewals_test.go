//go:build linux

package e2e

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// TestRenewals checks that a primary keeps leading as long as it can renew: with the shortest
// session that the store grants, and through outages that end before the authority does. ZooKeeper
// runs with its default tick here, and a renewal always takes one tick (safety 2.3, 2.4 and 4).
func TestRenewals(t *testing.T) {
	tier.NeedAll(t)
	for _, tc := range []struct {
		name   string
		kind   testcluster.Kind
		ttl    int
		away   time.Duration // how long the store is frozen
		during time.Duration // how long the primary is observed
	}{
		{"shortest session of ZooKeeper", testcluster.ZooKeeperStore, 10, 0, 30 * time.Second},
		{"outage of ZooKeeper", testcluster.ZooKeeperStore, 30, 10 * time.Second, 30 * time.Second},
		{"outage of Consul", testcluster.ConsulStore, 30, 7 * time.Second, 20 * time.Second},
	} {
		t.Run(tc.name, func(t *testing.T) {
			dynamic := map[string]any{
				"ttl": tc.ttl, "loop_wait": 10, "retry_timeout": 10, "tanist": map[string]any{"minimum_ttl": 10},
			}
			c := startCluster(t, testcluster.Options{Kind: tc.kind, Nodes: 1, Tick: 2 * time.Second, Dynamic: dynamic})
			s := &faultRun{faultCluster: &faultCluster{cluster: c}, leader: c.awaitHealthy()}
			pid, _ := s.leader.Postmaster()
			if tc.away > 0 {
				s.must(c.Store.Freeze())
				s.wait(tc.away)
				s.must(c.Store.Thaw())
			}
			s.wait(tc.during)
			s.checkUndisturbed(pid)
		})
	}
}
