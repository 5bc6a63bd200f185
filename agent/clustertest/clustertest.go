// Package clustertest starts a real cluster for an application's test: three agents with their
// PostgreSQL servers and an embedded etcd, on free ports of 127.0.0.1.
//
//	cluster := clustertest.Start(t, clustertest.Options{})
//	pool, err := pgxpool.New(ctx, cluster.ConnString("postgres"))
//	// ...
//	cluster.Switchover(t)
//	cluster.Crash(t)
//
// It needs Linux and PostgreSQL, which it finds as [pgtest.BinDir] does. It needs no TestMain and
// no tanist binary: the agents are processes of the test binary, which run some init functions and
// never reach the tests. If root runs the test, they run as the user postgres.
package clustertest

import (
	"cmp"
	"context"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/dcs/etcd3"
	"github.com/tanist-ha/tanist/internal/localcluster"
	"github.com/tanist-ha/tanist/internal/testing/testmemory"
	"github.com/tanist-ha/tanist/operate"
	"github.com/tanist-ha/tanist/postgres/pgtest"
	"github.com/tanist-ha/tanist/rest/restclient"
)

// Options may all be left out.
type Options struct {
	// Config changes the dynamic configuration, as JSON. By default ttl is 10 seconds, and
	// synchronous_mode is on, so that a crash loses no acknowledged commit.
	Config string
}

// defaults have a ttl that a busy test machine can keep.
const defaults = `{"ttl": 10, "retry_timeout": 4, "synchronous_mode": true}`

// stepTimeout is a safety net for a loaded machine, not an expected duration.
const stepTimeout = 3 * time.Minute

// Cluster is a running cluster. Its methods end the test if they fail, so call those that take t
// from the test's goroutine. They return when the primary accepts writes, and all other running
// members stream from it.
type Cluster struct {
	hosts    localcluster.Hosts
	operator *operate.Cluster
	client   *restclient.Client
	crashed  *localcluster.Host // nil while all run
}

// Start starts a cluster. The end of the test stops it and deletes its files. A failed test shows
// the end of each member's log.
func Start(t testing.TB, o Options) *Cluster {
	t.Helper()
	settings, _, err := config.Patch([]byte(defaults), []byte(cmp.Or(o.Config, "{}")))
	check(t, "read Options.Config", err)
	layout := localcluster.Options{
		Scope: "test", Config: settings, BinDir: pgtest.BinDir(t), Program: "/proc/self/exe", Title: agentTitle,
	}
	if os.Geteuid() == 0 {
		_, layout.As, err = localcluster.Unprivileged()
		check(t, "choose a user", err)
	}
	// The path of t.TempDir may be too long for a socket, and only its owner can enter it.
	layout.Dir, err = os.MkdirTemp("", "tanist-test-")
	check(t, "create a directory", err)
	t.Cleanup(func() { check(t, "delete the files", os.RemoveAll(layout.Dir)) })
	c := &Cluster{}
	c.hosts, err = localcluster.Create(layout)
	check(t, "configure the members", err)
	t.Cleanup(func() { c.stop(t) })
	for _, h := range c.hosts {
		check(t, "start the cluster", h.Start())
	}
	store, err := etcd3.New(etcd3.Config{Endpoints: c.hosts.Endpoints()})
	check(t, "open the DCS", err)
	t.Cleanup(func() { check(t, "close the DCS", store.Close()) })
	c.client, err = restclient.New(restclient.Options{})
	check(t, "create the REST client", err)
	c.operator = operate.New(store, operate.Options{Client: c.client}).Cluster(layout.Scope)
	c.Primary(t)
	return c
}

// ConnString is a libpq connection string for the superuser. It lists all members, with
// target_session_attrs=read-write, so a new connection finds the current primary.
func (c *Cluster) ConnString(database string) string { return c.hosts.ConnString(database) }

// ConfigFile is a member's configuration file, for tanistctl or a control plane.
func (c *Cluster) ConfigFile() string { return c.hosts[0].ConfigFile() }

// Primary returns the name of the member that accepts writes.
func (c *Cluster) Primary(t testing.TB) (name string) {
	t.Helper()
	c.retry(t, "wait for a healthy cluster", func(ctx context.Context) (err error) {
		name, err = c.healthyPrimary(ctx)
		return err
	})
	return name
}

// Switchover makes a standby the primary, in a planned way.
func (c *Cluster) Switchover(t testing.TB) {
	t.Helper()
	old := c.Primary(t)
	ctx, cancel := context.WithTimeout(t.Context(), stepTimeout)
	defer cancel()
	check(t, "switch over", c.operator.Switchover(ctx, operate.HandoverOptions{Leader: old}))
	c.Primary(t)
}

// Crash kills all processes of the primary's member, and waits for the failover. That member stays
// down until Rejoin.
func (c *Cluster) Crash(t testing.TB) {
	t.Helper()
	if c.crashed != nil {
		t.Fatal("clustertest: etcd would lose its majority in a second crash; call Rejoin first")
	}
	c.crashed = c.hosts.Named(c.Primary(t))
	check(t, "crash the primary", c.crashed.Kill())
	c.Primary(t)
}

// Rejoin starts the crashed member again, which becomes a standby.
func (c *Cluster) Rejoin(t testing.TB) {
	t.Helper()
	if c.crashed == nil {
		t.Fatal("clustertest: no member is down; call Rejoin only after Crash")
	}
	check(t, "rejoin", c.crashed.Start())
	c.crashed = nil
	c.Primary(t)
}

// stop kills the members. Their data is deleted anyway, and a clean shutdown would take seconds.
func (c *Cluster) stop(t testing.TB) {
	const shownLines = 30
	for _, h := range c.hosts {
		if t.Failed() {
			text, _ := os.ReadFile(h.LogFile()) // it may not have been started
			lines := strings.SplitAfter(string(text), "\n")
			t.Logf("the log of %s ends with:\n%s", h.Name, strings.Join(lines[max(len(lines)-shownLines, 0):], ""))
		}
		if err := h.Kill(); err != nil {
			t.Errorf("clustertest: %v", err)
		}
		testmemory.Remove(h.DataDir())
	}
}

func check(t testing.TB, step string, err error) {
	t.Helper()
	if err != nil {
		t.Fatalf("clustertest: %s: %v", step, err)
	}
}
