//go:build linux

package e2e

import (
	"context"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// TestConsulEndsSessionOfIsolatedLeader (safety 3.9): Consul ends the session of a leader that is
// cut off from everything, as its autopilot does. The standby must not lead while that one writes.
//
//evidence:session-end may-skip
func TestConsulEndsSessionOfIsolatedLeader(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	c := startCluster(t, testcluster.Options{
		Kind: testcluster.ConsulStore, Nodes: 2, Layout: testcluster.Namespaces,
		Dynamic: map[string]any{"ttl": 60, "loop_wait": 5, "retry_timeout": 10},
	})
	leader := c.awaitHealthy()
	held, err := c.Store.Get(t.Context(), c.Key("leader"))
	if err != nil || held == nil {
		t.Fatalf("the leader key: %+v, %v", held, err)
	}
	c.must(leader.Partition())
	c.mustDo(func(ctx context.Context) error { return c.Store.EndSession(ctx, held.Session) })
	c.awaitNewLeader(leader)
	if !strings.Contains(leader.Log(), "rule=authority.ending") {
		t.Errorf("another member leads, and %s has not stopped its primary", leader.Name)
	}
}
