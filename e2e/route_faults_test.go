//go:build linux

package e2e

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/privilege"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/fault"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// duringDrain begins a switchover, and calls inject when PgBouncer is paused. A router of the test
// keeps the drain open until inject returns. The result is the switchover's.
func (c *routedCluster) duringDrain(inject func(leader *testcluster.Node)) error {
	c.t.Helper()
	leader := c.awaitHealthy()
	c.awaitResumed()
	ctx, cancel := c.ctx()
	defer cancel()
	url := "http://" + leader.RESTAddress() + "/route?drain=test"
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	c.must(err)
	stream, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
	c.must(err)
	defer stream.Body.Close()
	result := make(chan error, 1)
	go func() { result <- fault.Switchover(ctx, leader) }()
	c.must(c.bouncer.AwaitDatabase(ctx, "postgres", map[string]string{"paused": "1"}))
	if code := leader.HealthStatus(ctx, "/primary"); code != http.StatusOK {
		c.t.Errorf("/primary during the drain: %d", code)
	}
	inject(leader)
	c.must(stream.Body.Close())
	return <-result
}

// awaitResumed waits until PgBouncer runs on the leader.
func (c *routedCluster) awaitResumed() {
	c.t.Helper()
	leader := c.awaitNewLeader(nil)
	c.mustDo(func(ctx context.Context) error { return c.bouncer.AwaitResumedOn(ctx, leader) })
}

func (c *routedCluster) kill(p *testcluster.Program) {
	c.t.Helper()
	c.mustDo(func(ctx context.Context) error { _, err := p.End(ctx, syscall.SIGKILL); return err })
}

func (c *routedCluster) console(command string) {
	c.t.Helper()
	c.mustDo(func(ctx context.Context) error { _, err := c.bouncer.Console(ctx, command); return err })
}

// setDrainTimeout returns when the leader acts on it.
func (c *routedCluster) setDrainTimeout(seconds int) {
	c.t.Helper()
	patch, leader := map[string]any{"tanist": map[string]any{"drain_timeout": seconds}}, c.awaitHealthy()
	if code, reply, err := leader.RESTWithoutTimeout(c.t.Context(), http.MethodPatch, "/config", patch); code != 200 {
		c.t.Fatalf("set drain_timeout: %d %s, %v", code, reply, err)
	}
}

// TestRouteFollowerFaults disturbs the follower and PgBouncer in ways that no client may notice.
func TestRouteFollowerFaults(t *testing.T) {
	tier.NeedAll(t)
	c := startRoutedCluster(t, map[string]any{"tanist": map[string]any{"drain_timeout": 20}})
	follower := c.bouncer.Follower
	c.checkFollowerRefusals()
	c.checkNoErrors("the follower is killed and started during the drain", func() {
		c.must(c.duringDrain(func(*testcluster.Node) { c.kill(follower); c.must(follower.Start()) }))
	})
	c.awaitResumed()
	c.restartPgBouncer() // the follower's connections to the console are dead now
	c.pools["east"].Reset()
	c.checkNoErrors("a switchover after a restart of PgBouncer", func() { c.play(fault.Switchover) })
	if n := c.countInLogs(lateRouters); n > 0 {
		t.Errorf("%d drains have timed out", n)
	}
	c.setDrainTimeout(2)
	c.checkNoErrors("a long transaction", c.checkLongTransactionFails)
}

func (c *routedCluster) restartPgBouncer() {
	c.t.Helper()
	c.kill(c.bouncer.Server)
	c.must(c.bouncer.Server.Start())
	c.mustDo(c.bouncer.AwaitConsole)
}

// checkLongTransactionFails checks that a transaction that outlasts the drain is ended by the stop.
func (c *routedCluster) checkLongTransactionFails() {
	c.t.Helper()
	ctx, cancel := c.ctx()
	defer cancel()
	tx, err := c.pools["east"].Begin(ctx)
	c.must(err)
	c.play(fault.Switchover)
	if err := tx.Commit(ctx); err == nil {
		c.t.Error("a transaction has survived its server")
	}
}

// checkFollowerRefusals starts a second follower on a PgBouncer that it cannot steer.
func (c *routedCluster) checkFollowerRefusals() {
	c.t.Helper()
	ctx, cancel := c.ctx()
	defer cancel()
	c.console("SET server_login_retry = 15")
	out, code, err := c.Run(ctx, c.Programs.Tanist(), "route", "pgbouncer", c.bouncer.FollowerFile)
	if code != 1 || !strings.Contains(out, "set server_login_retry = 0.25") {
		c.t.Errorf("with PgBouncer's default: exit code %d, %v: %s", code, err, out)
	}
	c.console("SET server_login_retry = '0.25'")
}

// TestRouteClusterFaults ends drains in other ways than by a hand-over, and loses a host.
func TestRouteClusterFaults(t *testing.T) {
	tier.NeedAll(t)
	c := startRoutedCluster(t, map[string]any{
		"ttl": 10, "loop_wait": 1, "retry_timeout": 4, "tanist": map[string]any{"minimum_ttl": 5, "drain_timeout": 20},
	})
	c.checkNoErrors("a hand-over that is given up", func() {
		leader := c.awaitHealthy()
		standbys := slices.DeleteFunc(slices.Clone(c.Nodes), func(n *testcluster.Node) bool { return n == leader })
		err := c.duringDrain(func(*testcluster.Node) {
			for _, n := range standbys {
				_, err := n.FreezeBackends("walreceiver")
				c.must(err)
			}
		})
		if now := c.awaitNewLeader(nil); err == nil || now != leader {
			t.Errorf("the switchover from %s gave %v, and %s leads", leader.Name, err, now.Name)
		}
		for _, n := range standbys {
			n.ThawBackends("walreceiver")
		}
	})

	c.underWriters(func() {
		err := c.duringDrain(c.endAuthority)
		t.Logf("the switchover whose leader has lost its key: %v", err)
		c.awaitHealthy()
	})
	if n := c.countInLogs(lateRouters); n > 0 {
		t.Errorf("%d drains have timed out", n)
	}
	c.awaitResumed()
	c.checkLostHost()
}

// endAuthority ends the leader's session, and waits until its server has stopped.
func (c *routedCluster) endAuthority(leader *testcluster.Node) {
	c.t.Helper()
	before, _ := leader.Postmaster()
	key, err := c.Store.Get(c.t.Context(), c.Key("leader"))
	c.must(err)
	c.must(c.Store.EndSession(c.t.Context(), key.Session))
	eventually(c.t, "the server stops", func() (bool, string) {
		pid, _ := leader.Postmaster()
		return pid != before, "it runs"
	})
}

// checkLostHost freezes the leader's host, so that all connections to it hang.
func (c *routedCluster) checkLostHost() {
	c.t.Helper()
	privilege.NeedMounts(c.t)
	leader := c.awaitHealthy()
	var lost, promoted time.Time
	for name, w := range c.underWriters(func() {
		c.mustDo(leader.FreezeHost)
		lost = time.Now().Add(time.Second) // answers that were under way are in by then
		c.awaitPromotion(leader)
		promoted = time.Now()
	}) {
		commits, errs := w.Results()
		first := commits[slices.IndexFunc(commits, lost.Before)]
		c.t.Logf("a lost host, through %s: %d errors, and a commit %s after /primary showed the promotion",
			name, len(errs), first.Sub(promoted).Round(time.Millisecond))
		if first.Sub(promoted) > 10*time.Second {
			c.t.Errorf("%s has waited for a timeout on the lost host", name)
		}
	}
	c.must(leader.ThawHost())
}

// awaitPromotion is awaitNewLeader, to within a few milliseconds. It never asks the lost host.
func (c *routedCluster) awaitPromotion(lost *testcluster.Node) {
	c.t.Helper()
	ctx, cancel := c.ctx()
	defer cancel()
	isPrimary := func(n *testcluster.Node) bool { return n != lost && n.HealthStatus(ctx, "/primary") == http.StatusOK }
	for tick := time.Tick(10 * time.Millisecond); !slices.ContainsFunc(c.Nodes, isPrimary); <-tick {
		c.must(context.Cause(ctx))
	}
}
