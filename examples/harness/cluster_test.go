package harness

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
)

// The time in the bubble jumps forward whenever all nodes wait, so a ttl of 30 seconds expires at
// once.
func TestSwitchoverFailoverAndRejoin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := New()
		t.Cleanup(func() { check(t, cluster.Close()) })

		t.Log("a bootstraps the cluster, and b and c clone it")
		a := start(t, cluster, "a", 1)
		waitUntilPrimary(t, a)
		b := start(t, cluster, "b", 1)
		c := start(t, cluster, "c", 2)
		waitUntilFollowing(t, "a", b, c)
		check(t, cluster.Network.Host("a").Write(1))

		t.Log("an operator requests a switchover from a to b")
		check(t, cluster.Admin.PutFailover(t.Context(), 0, dcs.Failover{Leader: "a", Candidate: "b"}))
		waitUntilPrimary(t, b)
		waitUntilFollowing(t, "b", a, c)
		check(t, cluster.Network.Host("b").Write(2))

		t.Log("b loses power, and c takes over because it has the higher priority")
		check(t, cluster.PowerOff("b"))
		waitUntilPrimary(t, c)
		check(t, cluster.Network.Host("c").Write(3))

		t.Log("b returns as a standby")
		b = start(t, cluster, "b", 1)
		waitUntilFollowing(t, "c", a, b)
		for _, name := range []string{"a", "b", "c"} {
			if rows := cluster.Network.Host(name).Rows(); !slices.Equal(rows, []int{1, 2, 3}) {
				t.Errorf("%s has rows %v, want [1 2 3]", name, rows)
			}
		}
	})
}

func start(t *testing.T, cluster *Cluster, name string, failoverPriority int) *ha.Node {
	t.Helper()
	settings := ha.DefaultSettings()
	settings.Tags.FailoverPriority = failoverPriority
	settings.Tags.All = map[string]any{"failover_priority": failoverPriority} // as published
	node, err := cluster.Start(name, settings)
	check(t, err)
	return node
}

func waitUntilPrimary(t *testing.T, node *ha.Node) {
	t.Helper()
	wait(t, node, func(s *ha.Status) bool { return s.Writable(node.Now()) })
}

func waitUntilFollowing(t *testing.T, leader string, nodes ...*ha.Node) {
	t.Helper()
	for _, node := range nodes {
		wait(t, node, func(s *ha.Status) bool {
			return s.Cluster.LeaderName() == leader && s.Reason.Rule == "follow.idle"
		})
	}
	synctest.Wait() // the nodes also publish their new state in the store
}

func wait(t *testing.T, node *ha.Node, isReady func(*ha.Status) bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if status, err := node.Wait(ctx, isReady); err != nil {
		t.Fatalf("wait for %s: %v; its last decision was: %s", status.Name, err, status.Reason.Text)
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
