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

// TestRouteHAProxyOfTheGuide runs the file that tanistctl prints.
func TestRouteHAProxyOfTheGuide(t *testing.T) {
	tier.NeedAll(t)
	c := startCluster(t, testcluster.Options{Layout: testcluster.Namespaces, Config: behindHAProxy(false)})
	leader := c.awaitHealthy()
	h := c.startHAProxyOf(recipetest.Printed)
	c.awaitRouteTo(h, "primary", leader)
	c.mustDo(func(ctx context.Context) error { return h.WaitServers(ctx, "replicas", 2) })
	c.awaitRouteNotTo(h, "replicas", leader)
}

// TestRouteHAProxy checks what the reference says about its HAProxy file with fast checks.
func TestRouteHAProxy(t *testing.T) {
	tier.NeedAll(t)
	for name, edits := range map[string][]string{"plain": {recipetest.TLSChecks, ""}, "TLS": nil} {
		t.Run(name, func(t *testing.T) {
			hasTLS := edits == nil
			c := startCluster(t, testcluster.Options{Layout: testcluster.Namespaces, Config: behindHAProxy(hasTLS)})
			h := c.startHAProxyOf(recipetest.Reference, edits...)
			c.checkHoldsNewConnections(h)
			c.checkFailedCheckCutsSessions(h)
			if hasTLS {
				c.checkReaders(h)
				c.checkSSLDropsClients()
			}
		})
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

// startHAProxyOf runs the file of a page, with pairs of old and new text.
func (c *cluster) startHAProxyOf(page string, edits ...string) *testcluster.HAProxy {
	c.t.Helper()
	ctx, cancel := c.ctx()
	defer cancel()
	h, err := recipetest.StartHAProxy(ctx, c.Cluster, page, strings.NewReplacer(edits...))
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

// checkFailedCheckCutsSessions shows the price: a restart of the agent ends sessions of a server
// that keeps running.
func (c *cluster) checkFailedCheckCutsSessions(h *testcluster.HAProxy) {
	c.t.Helper()
	ctx, cancel := c.ctx()
	defer cancel()
	leader := c.awaitHealthy()
	before, _ := leader.Postmaster()
	conn, err := c.connectToPrimary(ctx, h, func() {})
	c.must(err)
	defer conn.Close(ctx)
	c.must(leader.KillAgent(ctx))
	c.must(h.WaitServers(ctx, "primary", 0))
	c.must(leader.Start())
	c.awaitRouteTo(h, "primary", leader)
	if after, _ := leader.Postmaster(); conn.Ping(ctx) == nil || after != before {
		c.t.Errorf("the session has survived, or the server has not: process %d, then %d", before, after)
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

// checkSSLDropsClients makes the mistake that the manual warns of.
func (c *cluster) checkSSLDropsClients() {
	c.t.Helper()
	h := c.startHAProxyOf(recipetest.Reference, "check-ssl", "ssl check-ssl")
	for listener, up := range map[string]int{"primary": 1, "replicas": 2} {
		// All three servers are up at the start, so this count comes from checks.
		c.mustDo(func(ctx context.Context) error { return h.WaitServers(ctx, listener, up) })
		out, err := c.psql(h, listener, "SELECT 1")
		if c.t.Logf("with ssl, %d servers of %s are up, and a client gets: %v", up, listener, err); err == nil {
			c.t.Errorf("a client of %s was served: %s", listener, out)
		}
	}
}
