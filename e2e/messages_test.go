//go:build linux

package e2e

import (
	"crypto/tls"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// awaitLogLine waits for a line of the node's log that matches pattern.
func (c *cluster) awaitLogLine(n *testcluster.Node, pattern string) {
	c.t.Helper()
	want := regexp.MustCompile(pattern)
	eventually(c.t, n.Name+" logs "+pattern, func() (bool, string) { return want.MatchString(n.Log()), "no such line" })
}

// awaitComparisons waits until the node has begun n more comparisons with the leader's WAL.
func (c *cluster) awaitComparisons(node *testcluster.Node, n int) {
	c.t.Helper()
	sample := regexp.MustCompile(`tanist_rule_total\{.*rule="task.running".*\} (\d+)`)
	last := 0
	eventually(c.t, node.Name+" repeats its comparison", func() (bool, string) {
		_, body, err := node.REST(c.t.Context(), http.MethodGet, "/metrics", nil)
		if m := sample.FindStringSubmatch(body); m != nil {
			if count, _ := strconv.Atoi(m[1]); count > last {
				last, n = count, n-1
			}
		}
		return n < 0, fmt.Sprint(n, " to go ", err)
	})
}

// TestSetupMessages breaks one thing after the other, and reads what the members say about it.
func TestSetupMessages(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	config := func(c *testcluster.Cluster, n *testcluster.Node) (map[string]any, error) {
		cfg, err := testcluster.BaseConfig(c, n)
		testcluster.Set(cfg, "postgresql.parameters.archive_mode", "on")
		testcluster.Set(cfg, "postgresql.parameters.archive_command", "no-such-program %p")
		testcluster.Set(cfg, "postgresql.recovery_conf.recovery_min_apply_delay", "1h")
		testcluster.Set(cfg, "postgresql.pg_hba", []any{
			"local all all scram-sha-256", "host all,replication all 127.0.0.0/8 scram-sha-256",
		})
		return cfg, err
	}
	c := startCluster(t, testcluster.Options{Nodes: 2, Config: config, Dynamic: map[string]any{"loop_wait": 1}})
	leader := c.awaitHealthy()
	standby := c.standby(leader)
	// restart returns a function that reads what the standby has logged since.
	restart := func(wrongPassword string) func() string {
		c.mustDo(standby.Stop)
		cfg, err := config(c.Cluster, standby)
		c.must(err)
		if wrongPassword != "" {
			testcluster.Set(cfg, "postgresql.authentication."+wrongPassword+".password", "wrong")
		}
		c.must(standby.WriteConfig(cfg))
		before := len(standby.Log())
		c.must(standby.Start())
		return func() string { return standby.Log()[before:] }
	}

	c.query(leader, "CREATE TABLE delayed ()")
	end := c.query(leader, "SELECT pg_switch_wal()")
	c.awaitQuery(standby, "true", "SELECT pg_last_wal_receive_lsn() >= '"+end+"'")
	log := restart("")
	c.awaitComparisons(standby, 10)
	if n := strings.Count(log(), "comparing our WAL"); n > 2 {
		t.Errorf("a delayed standby has logged %d comparisons", n)
	}

	log = restart("replication")
	cause := regexp.MustCompile(`(?s)without an upstream.*started postmaster.*` +
		`WARNING: our WAL could not be compared[^\n]*password authentication failed`)
	eventually(t, "the log ends with the cause", func() (bool, string) { return cause.MatchString(log()), log() })
	if text := log(); strings.Count(text, "comparing our WAL") > 1 || strings.Contains(text, "lineage in progress") {
		t.Errorf("a rejected standby has logged:\n%s", text)
	}

	restart("superuser")
	c.awaitLogLine(standby, "rejects the agent's connections .hint: .* does not have the password")
	c.awaitLogLine(leader, "WARNING: .*the archiver exits on .* archive_command names is missing")
}

// TestSetupStoreCertificateName: the log has the cause at a level that is looked at.
func TestSetupStoreCertificateName(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	c := newCluster(t, testcluster.Options{Nodes: 1})
	files, err := c.Authority.Issue("etcd") // without its address
	c.must(err)
	pair, err := tls.LoadX509KeyPair(files.Cert, files.Key)
	c.must(err)
	store := httptest.NewUnstartedServer(http.NotFoundHandler()) // the handshake is as far as it gets
	store.TLS, store.EnableHTTP2 = &tls.Config{Certificates: []tls.Certificate{pair}}, true
	store.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
	store.StartTLS()
	t.Cleanup(store.Close)

	n := c.Nodes[0]
	cfg, err := testcluster.BaseConfig(c.Cluster, n)
	c.must(err)
	testcluster.Set(cfg, "etcd3", map[string]any{"url": store.URL, "cacert": files.CA})
	c.must(n.WriteConfig(cfg))
	c.must(n.Start())
	c.awaitLogLine(n, "ERROR: Error communicating with DCS.*certificate does not name this address")
	t.Log(n.Log())
}
