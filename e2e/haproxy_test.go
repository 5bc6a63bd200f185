//go:build linux

package e2e

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// startHAProxy runs Debian's HAProxy with a user's file, until the cluster is closed.
func (c *cluster) startHAProxy(keep func(listener string) bool) *testcluster.HAProxy {
	c.t.Helper()
	raw, err := os.ReadFile(filepath.Join("testdata", "haproxy.cfg"))
	c.must(err)
	text := string(raw)
	if c.Nodes[0].Scheme == "http" {
		text = strings.ReplaceAll(text, " check-ssl ca-file /etc/haproxy/ssl/ca.pem", "")
		c.t.Log("replaced in haproxy.cfg: check-ssl is left out, as this cluster has no TLS")
	}
	ctx, cancel := c.ctx()
	defer cancel()
	h, err := c.StartHAProxy(ctx, text, keep)
	if missing, ok := errors.AsType[*testcluster.MissingError](err); ok {
		pgtest.Missing(c.t, missing.Error())
	}
	c.must(err)
	c.t.Logf("replaced in haproxy.cfg:\n%s", strings.Join(h.Replaced, "\n"))
	return h
}

// psql runs a statement with psql through a listener.
func (c *cluster) psql(h *testcluster.HAProxy, listener, sql string) (string, error) {
	ctx, cancel := c.ctx()
	defer cancel()
	out, code, err := c.Run(ctx, filepath.Join(c.PGBin, "psql"),
		"-XAtq", "-v", "ON_ERROR_STOP=1", "-d", c.listenerConnInfo(h, listener), "-c", sql)
	if err == nil && code != 0 {
		err = errors.New("exit " + strconv.Itoa(code) + ": " + out)
	}
	return strings.TrimSpace(out), err
}

func (c *cluster) listenerConnInfo(h *testcluster.HAProxy, listener string) string {
	return "host=" + c.Address + " port=" + strconv.Itoa(h.Ports[listener]) +
		" user=postgres dbname=postgres connect_timeout=5 password='" + c.Password + "'"
}

const serverAddressQuery = "select host(inet_server_addr()) || ':' || inet_server_port()"

// awaitRouteTo waits until a listener routes only to n.
func (c *cluster) awaitRouteTo(h *testcluster.HAProxy, listener string, n *testcluster.Node) {
	c.t.Helper()
	c.awaitRoute(h, listener, "leads to "+n.Name, func(address string) bool { return address == n.PGAddress() })
}

// awaitRouteNotTo waits until a listener routes only to servers other than n.
func (c *cluster) awaitRouteNotTo(h *testcluster.HAProxy, listener string, n *testcluster.Node) {
	c.t.Helper()
	c.awaitRoute(h, listener, "avoids "+n.Name, func(address string) bool { return address != n.PGAddress() })
}

// awaitRoute waits until three connections in a row reach the right server. HAProxy rotates among
// the servers that are up, and just after a switchover that includes both the former and the new
// leader.
func (c *cluster) awaitRoute(h *testcluster.HAProxy, listener, what string, right func(address string) bool) {
	c.t.Helper()
	eventually(c.t, listener+" "+what, func() (bool, string) {
		for range 3 {
			got, err := c.psql(h, listener, serverAddressQuery)
			if err != nil {
				return false, err.Error()
			}
			if !right(got) {
				return false, got
			}
		}
		return true, ""
	})
}

// TestHAProxy follows a switchover with every form of health check that users configure, and runs
// psql and pgbench through the proxy.
func TestHAProxy(t *testing.T) {
	c := startCluster(t, testcluster.Options{})
	old := c.awaitHealthy()
	h := c.startHAProxy(nil)
	writers := []string{"pg_primary", "by_leader", "by_master"}
	readers := []string{"pg_replicas", "standby"}
	for _, w := range writers {
		c.awaitRouteTo(h, w, old)
	}
	for _, r := range readers {
		c.awaitRouteNotTo(h, r, old)
	}
	c.pgbench(h, "pg_primary", "-i", "-s", "1", "-q")
	c.pgbench(h, "by_master", "-c", "2", "-t", "200")
	eventually(t, "the tables are on the standbys", func() (bool, string) {
		out, err := c.psql(h, "pg_replicas", "select count(*) from pgbench_accounts")
		return err == nil && out == "100000", out
	})
	c.pgbench(h, "pg_replicas", "-S", "-n", "-c", "2", "-t", "200")

	c.mustDo(func(ctx context.Context) error { return c.Switchover(ctx, old, c.standby(old)) })
	leader := c.awaitHealthy()
	for _, w := range writers {
		c.awaitRouteTo(h, w, leader)
	}
	for _, r := range readers {
		c.awaitRouteNotTo(h, r, leader)
	}
	c.pgbench(h, "by_leader", "-c", "2", "-t", "200")
	if out, err := c.psql(h, "pg_sync_replicas", "select 1"); err == nil {
		t.Errorf("a synchronous standby was found, and there is none: %s", out)
	}
}

// pgbench runs through a listener and must succeed.
func (c *cluster) pgbench(h *testcluster.HAProxy, listener string, args ...string) {
	c.t.Helper()
	ctx, cancel := c.ctx()
	defer cancel()
	command := append([]string{filepath.Join(c.PGBin, "pgbench")}, args...)
	out, code, err := c.Run(ctx, append(command, c.listenerConnInfo(h, listener))...)
	if err != nil || code != 0 {
		c.t.Errorf("pgbench %v through %s: exit %d, %v\n%s", args, listener, code, err, out)
	}
}
