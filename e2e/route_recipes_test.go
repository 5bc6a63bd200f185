//go:build linux

package e2e

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/tanist-ha/tanist/internal/proxy/haproxy"
	"github.com/tanist-ha/tanist/internal/testing/recipetest"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/fault"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// TestRouteRecipes follows each recipe of docs/applications.md. Every client must find the next
// primary after a switchover and after the loss of a host.
func TestRouteRecipes(t *testing.T) {
	tier.NeedAll(t)
	o, err := recipetest.ClusterOptions(t.Context(), map[string]any{
		"ttl": 10, "loop_wait": 1, "retry_timeout": 4, "tanist": map[string]any{"minimum_ttl": 5, "drain_timeout": 10},
	})
	if err != nil {
		t.Fatal(err)
	}
	c := startCluster(t, o)
	ctx, cancel := c.ctx()
	defer cancel()
	load, err := recipetest.Start(ctx, c.Cluster, 100*time.Millisecond)
	c.mustHave(err)
	play := func(name string, operation func(context.Context) ([]recipetest.Cost, error)) {
		ctx, cancel := c.ctx()
		defer cancel()
		costs, err := operation(ctx)
		c.must(err)
		for _, cost := range costs {
			t.Logf("%s, through %s: %d failures, %s", name, cost.Recipe, len(cost.Failures), cost.Outage)
			// The others must notice, or the clients could not tell a failure.
			if spared := name == "switchover" && cost.IsWarned(); spared != (len(cost.Failures) == 0) {
				t.Errorf("%s, through %s: failures: %q", name, cost.Recipe, cost.Failures)
			}
		}
	}
	play("switchover", load.Switchover)
	play("lost host", load.LoseHost)
	play("switchover", load.Switchover)
}

// promotionGate is a file that holds up each promotion while it exists.
const promotionGate = "no-promotion"

// TestRouteHAProxy checks what the manual says about the file that tanistctl prints.
func TestRouteHAProxy(t *testing.T) {
	tier.NeedAll(t)
	for name, checks := range map[string]haproxy.Checks{"plain": haproxy.Plain, "TLS": haproxy.TLS} {
		t.Run(name, func(t *testing.T) {
			hasTLS := checks == haproxy.TLS
			c := startCluster(t, testcluster.Options{Layout: testcluster.Namespaces, Config: behindHAProxy(hasTLS)})
			h := c.startPrintedHAProxy(checks)
			c.checkHoldsNewConnections(h)
			if hasTLS {
				c.checkReaders(h)
			} else {
				c.checkStalledCopySurvives(h)
				c.checkSessionEndsOnlyWithItsHost(h)
			}
		})
	}
}

// TestRouteHAProxyAcrossRegions runs HAProxy on the host of a standby, far from the primary.
func TestRouteHAProxyAcrossRegions(t *testing.T) {
	tier.NeedAll(t)
	c := startCluster(t, testcluster.Options{
		Layout: testcluster.Namespaces, Nodes: 2, RoundTrip: 250 * time.Millisecond,
	})
	near := c.standby(c.awaitHealthy())
	file, err := c.WriteFile("haproxy.cfg", recipetest.Unprivileged(c.ctl("haproxy")))
	c.must(err)
	const script = `haproxy -q -D -f "$1" && "$2/psql" -XAt -h 127.0.0.1 -p 5000 -U postgres -c 'SHOW in_hot_standby'`
	ctx, cancel := c.ctx()
	defer cancel()
	if out, _, err := near.Run(ctx, "sh", "-c", script, "sh", file, c.PGBin); err != nil || out != "off\n" {
		t.Errorf("the first client has not reached the primary: %s, %v", out, err)
	}
}

func behindHAProxy(hasTLS bool) configFunc {
	return func(c *testcluster.Cluster, n *testcluster.Node) (map[string]any, error) {
		cfg, err := testcluster.BaseConfig(c, n)
		if err != nil {
			return nil, err
		}
		gate := filepath.Join(c.Dir, promotionGate)
		testcluster.Set(cfg, "postgresql.pre_promote", "sh -c 'while test -e "+gate+"; do sleep 0.05; done'")
		if !hasTLS {
			return cfg, nil
		}
		files, err := c.Authority.Issue(n.Name, n.Host, c.Address)
		if err != nil {
			return nil, err
		}
		n.Scheme = "https"
		testcluster.Set(cfg, "restapi.certfile", files.Cert)
		testcluster.Set(cfg, "restapi.keyfile", files.Key)
		testcluster.Set(cfg, "ctl.cacert", files.CA)
		text, errRead := os.ReadFile(files.Key)
		key, errWrite := n.WriteFile("server.key", string(text))
		for name, value := range map[string]string{"ssl": "on", "ssl_cert_file": files.Cert, "ssl_key_file": key} {
			testcluster.Set(cfg, "postgresql.parameters."+name, value)
		}
		return cfg, errors.Join(errRead, errWrite, os.Chmod(key, 0o600))
	}
}

func (c *cluster) startPrintedHAProxy(checks haproxy.Checks, edits ...string) *testcluster.HAProxy {
	c.t.Helper()
	ctx, cancel := c.ctx()
	defer cancel()
	h, err := recipetest.StartHAProxy(ctx, c.Cluster, checks, edits...)
	c.mustHave(err)
	return h
}

// connectToPrimary connects through HAProxy. It calls accepted as soon as HAProxy has the socket.
func (c *cluster) connectToPrimary(ctx context.Context, h *testcluster.HAProxy, accepted func()) (*pgx.Conn, error) {
	cfg, err := c.ConnConfigAt(c.Address, h.Ports["primary"], "postgres")
	if err != nil {
		return nil, err
	}
	cfg.ConnectTimeout = 0
	cfg.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
		defer accepted()
		return c.Dial(ctx, network, address)
	}
	return pgx.ConnectConfig(ctx, cfg)
}

// checkHoldsNewConnections connects while a switchover has no primary.
func (c *cluster) checkHoldsNewConnections(h *testcluster.HAProxy) {
	c.t.Helper()
	ctx, cancel := c.ctx()
	defer cancel()
	old, result := c.awaitHealthy(), make(chan error, 1)
	gate, err := c.WriteFile(promotionGate, "")
	c.must(err)
	go func() { result <- fault.Switchover(ctx, old) }()
	eventually(c.t, "the primary stops", func() (bool, string) {
		return old.HealthStatus(ctx, "/primary") != 200, "it runs"
	})
	c.must(h.WaitServers(ctx, "primary", 0))
	conn, err := c.connectToPrimary(ctx, h, sync.OnceFunc(func() { c.must(os.Remove(gate)) }))
	c.must(err)
	defer conn.Close(ctx)
	c.must(<-result)
	if server, _, _ := net.SplitHostPort(c.serverOf(ctx, conn)); server != c.awaitNewLeader(old).Host {
		c.t.Errorf("the held connection has reached %s", server)
	}
}

func (c *cluster) serverOf(ctx context.Context, conn *pgx.Conn) (address string) {
	c.t.Helper()
	c.must(conn.QueryRow(ctx, serverAddressQuery).Scan(&address))
	return address
}

// checkStalledCopySurvives lets the server read nothing for 20 s while the network buffers are
// full. TCP_USER_TIMEOUT would take that for a lost host.
func (c *cluster) checkStalledCopySurvives(h *testcluster.HAProxy) {
	c.t.Helper()
	leader := c.awaitHealthy()
	c.query(leader, `CREATE TABLE loaded (line text)`)
	c.query(leader, `CREATE FUNCTION stall() RETURNS trigger LANGUAGE plpgsql
		AS 'BEGIN PERFORM pg_sleep(20); RETURN NULL; END'`)
	c.query(leader, `CREATE TRIGGER stall BEFORE INSERT ON loaded EXECUTE FUNCTION stall()`)
	ctx, cancel := c.ctx()
	defer cancel()
	conn, err := c.connectToPrimary(ctx, h, func() {})
	c.must(err)
	defer conn.Close(ctx)
	rows := strings.NewReader(strings.Repeat(strings.Repeat("x", 1000)+"\n", 30_000))
	_, err = conn.PgConn().CopyFrom(ctx, rows, "COPY loaded FROM STDIN")
	c.must(err)
}

// checkSessionEndsOnlyWithItsHost keeps a session through a reload, and one through a reexec. No
// health check covers the former, so only the latter must end with its host.
func (c *cluster) checkSessionEndsOnlyWithItsHost(h *testcluster.HAProxy) {
	c.t.Helper()
	leader := c.awaitHealthy()
	connect := func() *pgx.Conn {
		conn, err := c.connectToPrimary(c.t.Context(), h, func() {})
		c.must(err)
		c.t.Cleanup(func() { _ = conn.PgConn().Conn().Close() })
		return conn
	}
	older := connect()
	c.mustDo(h.Reload)
	conn := connect()
	c.must(leader.Install(c.Programs))
	c.reexec(1)
	c.mustDo(older.Ping)
	c.mustDo(conn.Ping)
	ctx, cancel := c.ctx()
	defer cancel()
	c.must(fault.HostLost.Begin(ctx, leader))
	if err := conn.Ping(ctx); err == nil || ctx.Err() != nil {
		c.t.Errorf("HAProxy has not closed the session to the lost host: %v", err)
	}
}

// checkReaders checks that readers reach only standbys, with TLS from end to end.
func (c *cluster) checkReaders(h *testcluster.HAProxy) {
	c.t.Helper()
	ctx, cancel := c.ctx()
	defer cancel()
	leader := c.awaitHealthy()
	c.must(h.WaitServers(ctx, "replicas", 2))
	c.awaitRouteNotTo(h, "replicas", leader)
	conninfo := c.listenerConnInfo(h, "replicas") + " sslmode=verify-full sslrootcert=" + c.Authority.CA()
	out, _, err := c.Run(ctx, filepath.Join(c.PGBin, "psql"), "-XAtc", "SELECT pg_is_in_recovery()", conninfo)
	if err != nil || out != "t\n" {
		c.t.Errorf("a reader with verify-full: %s, %v", out, err)
	}
}
