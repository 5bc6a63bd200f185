//go:build linux

package e2e

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/tanist-ha/tanist/internal/testing/privilege"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// waitTimeout bounds every wait for the cluster. It is a safety net on a loaded machine, not a
// measure of speed.
const waitTimeout = 4 * time.Minute

// buildOnce compiles the programs once for all tests.
var buildOnce = sync.OnceValues(func() (testcluster.Programs, error) {
	return testcluster.Build(context.Background())
})

func TestMain(m *testing.M) {
	flag.Parse()
	code := m.Run()
	if !testing.Short() {
		if p, err := buildOnce(); err == nil {
			p.Remove()
		}
	}
	if err := goleak.Find(); err != nil && code == 0 {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

// cluster is a test cluster whose methods end the test when a step fails.
type cluster struct {
	*testcluster.Cluster
	t testing.TB
}

// configFunc returns the configuration of a node.
type configFunc = func(*testcluster.Cluster, *testcluster.Node) (map[string]any, error)

// builtPrograms builds the programs under test. With -short it skips the test.
func builtPrograms(t testing.TB) testcluster.Programs {
	t.Helper()
	if testing.Short() {
		t.Skip("starts agents, PostgreSQL and etcd: takes a while")
	}
	p, err := buildOnce()
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// newCluster creates a cluster without starting its agents. When the test ends, it stops everything
// and, after a failure, shows the logs.
func newCluster(t testing.TB, o testcluster.Options) *cluster {
	t.Helper()
	if built := builtPrograms(t); o.Programs.Dir == "" {
		o.Programs = built
	}
	if o.PGBin == "" {
		o.PGBin = pgtest.BinDir(t)
	}
	if o.Layout == testcluster.Namespaces {
		privilege.NeedNetworks(t)
	}
	tc, err := testcluster.New(t.Context(), o)
	if missing, ok := errors.AsType[*testcluster.MissingError](err); ok {
		pgtest.Missing(t, missing.Error())
	}
	if err != nil {
		t.Fatal(err)
	}
	c := &cluster{tc, t}
	t.Cleanup(func() {
		if t.Failed() {
			c.showLogs()
		}
		if err := tc.Close(); err != nil {
			t.Error(err)
		}
	})
	return c
}

// shortTimeouts returns the lowest timeouts, so that tests that wait for a session to expire are
// short.
func shortTimeouts() map[string]any {
	return map[string]any{"ttl": 5, "loop_wait": 1, "retry_timeout": 2, "tanist": map[string]any{"minimum_ttl": 5}}
}

// patientTimeouts keep the quick loop of shortTimeouts, with a ttl that a busy machine can keep.
func patientTimeouts() map[string]any {
	return map[string]any{"ttl": 20, "loop_wait": 1, "retry_timeout": 5}
}

// useTimeouts changes the timeouts of a healthy cluster, and waits until the leader's session has
// the new ttl. A lower one takes effect only near the guard's deadline, so tests should group the
// phases that wait for an expiry.
func (c *cluster) useTimeouts(timeouts map[string]any) {
	c.t.Helper()
	c.patchConfig(c.awaitHealthy(), timeouts)
	ttl := time.Duration(timeouts["ttl"].(int)) * time.Second
	c.mustDo(func(ctx context.Context) error { return c.WaitTTL(ctx, ttl) })
}

// startCluster creates a cluster and starts all agents. It returns when all standbys stream.
func startCluster(t testing.TB, o testcluster.Options) *cluster {
	t.Helper()
	c := newCluster(t, o)
	c.must(c.StartAll())
	c.awaitHealthy()
	return c
}

func (c *cluster) showLogs() {
	for _, n := range c.Nodes {
		log := n.Log()
		if len(log) > 30_000 {
			log = "…" + log[len(log)-30_000:]
		}
		c.t.Logf("log of %s:\n%s", n.Name, log)
	}
}

func (c *cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) ctx() (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(c.t.Context(), waitTimeout, fmt.Errorf("waited %v", waitTimeout))
}

// awaitHealthy waits until there is a leader and all other members stream from it. It returns the
// leader.
func (c *cluster) awaitHealthy() *testcluster.Node {
	c.t.Helper()
	ctx, cancel := c.ctx()
	defer cancel()
	leader, err := c.WaitHealthy(ctx)
	c.must(err)
	return leader
}

// awaitNewLeader waits for a leader that is not old.
func (c *cluster) awaitNewLeader(old *testcluster.Node) *testcluster.Node {
	c.t.Helper()
	ctx, cancel := c.ctx()
	defer cancel()
	leader, err := c.WaitLeader(ctx, old)
	c.must(err)
	return leader
}

// standby is a node that is not the leader.
func (c *cluster) standby(leader *testcluster.Node) *testcluster.Node {
	for _, n := range c.Nodes {
		if n != leader {
			return n
		}
	}
	return nil
}

// query runs SQL on a node and returns the rows, columns separated by "|".
func (c *cluster) query(n *testcluster.Node, sql string, args ...any) string {
	c.t.Helper()
	ctx, cancel := c.ctx()
	defer cancel()
	rows, err := c.SQLWithoutTimeout(ctx, n, sql, args...)
	if err != nil {
		c.t.Fatalf("%s: %s: %v", n.Name, sql, err)
	}
	var lines []string
	for _, r := range rows {
		lines = append(lines, strings.Join(r, "|"))
	}
	return strings.Join(lines, "\n")
}

// mustDo runs one operation within waitTimeout. An error ends the test.
func (c *cluster) mustDo(f func(context.Context) error) {
	c.t.Helper()
	ctx, cancel := c.ctx()
	defer cancel()
	c.must(f(ctx))
}

// eventually polls until ok returns true. After waitTimeout it fails with the last reason that ok
// gave.
func eventually(t testing.TB, what string, ok func() (bool, string)) {
	t.Helper()
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	deadline := time.After(waitTimeout)
	for {
		good, why := ok()
		if good {
			return
		}
		select {
		case <-tick.C:
		case <-deadline:
			t.Fatalf("not within %v: %s; last seen: %s", waitTimeout, what, why)
		}
	}
}

// ctl runs tanistctl, which must succeed.
func (c *cluster) ctl(args ...string) string {
	c.t.Helper()
	ctx, cancel := c.ctx()
	defer cancel()
	out, code, err := c.Ctl(ctx, args...)
	c.must(err)
	if code != 0 {
		c.t.Fatalf("tanistctl %v: exit %d\n%s", args, code, out)
	}
	return out
}

// checkRefused checks that a POST is refused with this status, and that the reply contains text.
func (c *cluster) checkRefused(n *testcluster.Node, path string, body any, code int, text string) {
	c.t.Helper()
	ctx, cancel := c.ctx()
	defer cancel()
	got, reply, err := n.RESTWithoutTimeout(ctx, http.MethodPost, path, body)
	if err != nil || got != code || !strings.Contains(reply, text) {
		c.t.Errorf("POST %s of %v: %d %s, %v; want %d %s", path, body, got, reply, err, code, text)
	}
}

// checkCtlFails runs tanistctl, which must fail with the text.
func (c *cluster) checkCtlFails(text string, args ...string) {
	c.t.Helper()
	ctx, cancel := c.ctx()
	defer cancel()
	if out, code, err := c.Ctl(ctx, args...); err != nil || code != 1 || !strings.Contains(out, text) {
		c.t.Errorf("tanistctl %v: exit %d, %v\n%s\nwant 1 and %s", args, code, err, out, text)
	}
}
