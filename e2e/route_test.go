//go:build linux

package e2e

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/tanist-ha/tanist/internal/testing/routetest"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/fault"
	"github.com/tanist-ha/tanist/internal/testing/tier"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// lateRouters begins the log line of a drain that has timed out.
const lateRouters = "routers have not finished within tanist.drain_timeout: "

// routedCluster is a cluster with a PgBouncer and a pgx pool in front of it.
type routedCluster struct {
	*cluster
	bouncer *routetest.PgBouncer
	pools   map[string]*pgxpool.Pool
}

// mustHave is must, but a program that is not installed is reported as such.
func (c *cluster) mustHave(err error) {
	c.t.Helper()
	if missing, ok := errors.AsType[*testcluster.MissingError](err); ok {
		pgtest.Missing(c.t, missing.Error())
	}
	c.must(err)
}

func startRoutedCluster(t *testing.T, dynamic map[string]any) *routedCluster {
	t.Helper()
	c := &routedCluster{cluster: startCluster(t, testcluster.Options{Dynamic: dynamic})}
	c.query(c.awaitHealthy(), routetest.CreateTable)
	c.bouncer = c.startPgBouncer("east")
	direct, err := routetest.PgxPool(t.Context(), c.Cluster, 4)
	c.must(err)
	t.Cleanup(direct.Close)
	c.pools = map[string]*pgxpool.Pool{"pgx": direct, "east": c.poolOf(c.bouncer, "postgres")}
	return c
}

func (c *cluster) startPgBouncer(name string) *routetest.PgBouncer {
	c.t.Helper()
	ctx, cancel := c.ctx()
	defer cancel()
	b, err := routetest.StartPgBouncer(ctx, c.Cluster, name, "")
	c.mustHave(err)
	c.t.Cleanup(func() {
		if c.t.Failed() {
			c.t.Logf("log of PgBouncer %s:\n%s\nof its follower:\n%s", name, b.Server.Log(), b.Follower.Log())
		}
	})
	return b
}

func (c *cluster) poolOf(b *routetest.PgBouncer, database string) *pgxpool.Pool {
	c.t.Helper()
	pool, err := b.Pool(c.t.Context(), database)
	c.must(err)
	c.t.Cleanup(pool.Close)
	return pool
}

// underWriters runs play while clients write through all pools, and waits until each has committed
// afterwards. It returns them, stopped.
func (c *routedCluster) underWriters(play func()) map[string]*routetest.Writers {
	c.t.Helper()
	all := map[string]*routetest.Writers{}
	for name, pool := range c.pools {
		all[name] = routetest.StartWriters(c.t.Context(), pool, 3, 50*time.Millisecond)
		c.mustDo(all[name].AwaitCommit)
	}
	play()
	for _, w := range all {
		c.mustDo(w.AwaitCommit)
		w.Stop()
	}
	return all
}

// checkNoErrors checks that no transaction fails during play, and that the leader has every row.
func (c *routedCluster) checkNoErrors(what string, play func()) {
	c.t.Helper()
	for name, w := range c.underWriters(play) {
		commits, errs := w.Results()
		rows := c.query(c.awaitNewLeader(nil), "SELECT count(*) FROM routed WHERE client = $1", w.ID)
		if len(errs) > 0 || rows != fmt.Sprint(len(commits)) {
			c.t.Errorf("%s, through %s: %d commits, %s rows, errors: %v", what, name, len(commits), rows, errs)
		}
		c.t.Logf("%s, through %s: %d commits, %d errors", what, name, len(commits), len(errs))
	}
}

func (c *routedCluster) play(op fault.Step) {
	c.t.Helper()
	leader := c.awaitHealthy()
	c.mustDo(func(ctx context.Context) error { return op(ctx, leader) })
	c.awaitHealthy()
}

// countInLogs counts text in all agents' logs.
func (c *cluster) countInLogs(text string) (count int) {
	for _, n := range c.Nodes {
		count += strings.Count(n.Log(), text)
	}
	return count
}

// patientDrain lets the drain take longer than by default, because the machine may be busy.
func patientDrain() map[string]any {
	return map[string]any{"tanist": map[string]any{"drain_timeout": 10}}
}

// TestRouteSwitchover switches over while clients write through PgBouncer and pgx.
//
//tier:core
func TestRouteSwitchover(t *testing.T) {
	t.Parallel()
	c := startRoutedCluster(t, patientDrain())
	c.checkNoErrors("a switchover", func() { c.play(fault.Switchover) })
}

// TestRoutePlannedStops plays each kind of planned stop under warned pools.
func TestRoutePlannedStops(t *testing.T) {
	tier.NeedAll(t)
	c := startRoutedCluster(t, patientDrain())
	c.pools["west"] = c.poolOf(c.startPgBouncer("west"), "second-app")
	example := c.startPgxExample()
	session, err := c.poolOf(c.bouncer, "sessions").Acquire(t.Context())
	c.must(err)
	defer session.Release()
	c.must(session.Ping(t.Context())) // an idle session must not hold up the drain
	allHosts := strings.TrimSpace(c.ctl("dsn", "--all"))

	c.checkNoErrors("3 switchovers", func() {
		for range c.Nodes {
			c.play(fault.Switchover)
			c.checkFindsLeader(allHosts + " user=postgres dbname=postgres")
			c.checkFindsLeader(c.bouncer.Conninfo("sessions"))
		}
	})
	c.checkNoErrors("a restart", func() { c.play(fault.Restart) })
	c.checkNoErrors("a rolling restart", func() { c.play(fault.RollingRestart) })
	c.checkNoErrors("an orderly stop", func() { c.play(fault.OrderlyStop) })
	c.checkNoErrors("a restart of all agents", func() {
		for _, n := range c.Nodes {
			c.mustDo(n.KillAgent)
		}
		c.must(c.StartAll())
		c.awaitHealthy()
	})
	c.checkNoErrors("a switchover in synchronous mode", func() {
		c.must(c.PatchConfig(t.Context(), map[string]any{"synchronous_mode": true}))
		c.awaitSynchronousStandby(c.awaitHealthy())
		c.play(fault.Switchover)
	})
	c.checkNoErrors("a restart in maintenance mode", func() {
		c.ctl("pause", "--wait")
		c.play(fault.Restart)
	})

	if n := c.countInLogs(lateRouters); n > 0 {
		t.Errorf("%d drains have timed out", n)
	}
	for _, n := range c.Nodes {
		if !example.Running() || !strings.Contains(example.Log(), "wrote a row on "+n.Host+"\n") {
			t.Fatalf("the example has ended, or has never written on %s:\n%s", n.Name, example.Log())
		}
	}
}

func (c *cluster) startPgxExample() *testcluster.Program {
	c.t.Helper()
	program, first := filepath.Join(c.Dir, "pgxpool"), c.Nodes[0]
	if out, err := exec.Command("go", "build", "-o", program, "../examples/pgxpool").CombinedOutput(); err != nil {
		c.t.Fatalf("build the example: %v\n%s", err, out)
	}
	args := []string{program, fmt.Sprintf("host=%s port=%d user=postgres", first.Host, first.PGPort)}
	p, err := c.StartProgram("example", append(args, routetest.Members(c.Cluster)...)...)
	c.must(err)
	eventually(c.t, "the example writes", func() (bool, string) { return strings.Contains(p.Log(), "wrote"), p.Log() })
	return p
}

// checkFindsLeader checks that psql reaches the leader with a connection string.
func (c *cluster) checkFindsLeader(conninfo string) {
	c.t.Helper()
	ctx, cancel := c.ctx()
	defer cancel()
	out, _, err := c.Run(ctx, filepath.Join(c.PGBin, "psql"), "-XAtc", "SELECT host(inet_server_addr())", conninfo)
	if want := c.awaitNewLeader(nil).Host; err != nil || strings.TrimSpace(out) != want {
		c.t.Errorf("psql %q: %s, %v; want %s", conninfo, out, err, want)
	}
}
