//go:build linux

package e2e

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// sample is a user's file, and how it is made to fit a cluster on one machine. Nothing but the
// lines in replace changes.
type sample struct {
	file     string
	names    []string // of the three members
	password string   // of the superuser, as the file has it
	tls      bool
	sync     bool // the file asks for synchronous replication
	replace  func(c *testcluster.Cluster, n *testcluster.Node, i int) ([]replacement, error)
	// settings are what Patroni's documentation makes of the file's parameters: old names
	// translated, and its own values for those that all members must agree on.
	settings map[string]string
}

// patroniDefaults are Patroni's values for those parameters, where the file sets none.
var patroniDefaults = map[string]string{
	"wal_level":                 "replica",
	"hot_standby":               "on",
	"wal_log_hints":             "on",
	"max_worker_processes":      "8",
	"max_prepared_transactions": "0",
	"max_locks_per_transaction": "64",
	"track_commit_timestamp":    "off",
	"wal_keep_size":             "128MB",
	"max_connections":           "100",
}

// replacement is a text that must occur in the file, and the text that the test uses instead.
type replacement struct{ what, old, new string }

var samples = []sample{
	{
		file:     "app-cluster-node1.yml",
		names:    []string{"node1", "node2", "node3"},
		password: "super_secret",
		sync:     true,
		replace:  appCluster,
		settings: map[string]string{"max_connections": "200", "max_wal_senders": "10", "max_replication_slots": "10"},
	},
	{
		file:     "on-premises-node1.yml",
		names:    []string{"node1", "node2", "node3"},
		password: "postgres_secret",
		replace:  onPremises,
		settings: map[string]string{
			"max_wal_senders": "5", "max_replication_slots": "5", "max_locks_per_transaction": "64",
			"archive_mode": "on", "archive_timeout": "30min", "password_encryption": "scram-sha-256",
		},
	},
	{
		file:     "three-regions-seoul.yml",
		names:    []string{"pg-seoul-1", "pg-tokyo-1", "pg-singapore-1"},
		password: "SecureSuperPass123!",
		tls:      true,
		sync:     true,
		replace:  threeRegions,
		settings: map[string]string{"max_wal_senders": "10", "max_replication_slots": "10", "archive_mode": "on"},
	},
}

// TestSamples starts three nodes from a user's Patroni file. `make test-majors` tries every sample,
// `make test-slow` only the first.
func TestSamples(t *testing.T) {
	tried := samples
	if !tier.IsAll() {
		tried = samples[:1]
	}
	for _, s := range tried {
		t.Run(strings.TrimSuffix(s.file, ".yml"), func(t *testing.T) {
			c := s.start(t)
			leader := c.awaitHealthy()
			c.checkReplication(leader, "from_a_sample")
			s.checkSettings(c, leader)
			table := c.ctl("list")
			for _, name := range s.names {
				if !strings.Contains(table, name) {
					t.Errorf("tanistctl list does not show %s:\n%s", name, table)
				}
			}
			if strings.Contains(table, "NOT honoured") {
				t.Errorf("a setting of the file is not honoured:\n%s", table)
			}
			s.switchover(c, leader)
			c.checkReplication(c.awaitHealthy(), "after_a_switchover")
			if s.tls {
				s.checkBehindHAProxy(c)
			}
		})
	}
}

// checkSettings checks that the server runs with the parameters of the file.
func (s sample) checkSettings(c *cluster, n *testcluster.Node) {
	c.t.Helper()
	want := maps.Clone(patroniDefaults)
	if pgtest.Major(c.t, c.PGBin) >= 19 { // which needs twice the value for the same number of locks
		want["max_locks_per_transaction"] = "128"
	}
	maps.Copy(want, s.settings)
	for name, value := range want {
		if got := c.query(n, "select current_setting('"+name+"')"); got != value {
			c.t.Errorf("%s is %s, and Patroni has it %s", name, got, value)
		}
	}
}

// start creates the cluster, logs the replacements, and starts the agents.
func (s sample) start(t *testing.T) *cluster {
	t.Helper()
	raw, err := os.ReadFile(filepath.Join("..", "config", "testdata", s.file))
	if err != nil {
		t.Fatal(err)
	}
	binDir := pgtest.BinDir(t)
	var replaced []string
	o := testcluster.Options{PGBin: binDir, Servers: 3, Password: s.password,
		Env: []string{"PATH=" + binDir + ":" + os.Getenv("PATH")}}
	if s.tls {
		o.EtcdTLS = func(a *testcluster.Authority, address string) (*testcluster.TLSFiles, error) {
			return a.Issue("etcd-seoul", address)
		}
	}
	o.ConfigText = func(c *testcluster.Cluster, n *testcluster.Node) (string, error) {
		i := len(c.Nodes) - 1
		n.Name = s.names[i]
		if s.tls {
			n.Scheme = "https"
		}
		list, err := s.replace(c, n, i)
		if err != nil {
			return "", err
		}
		text := string(raw)
		name := replacement{"name", "name: " + s.names[0] + "\n", "name: " + n.Name + "\n"}
		for _, r := range append([]replacement{name}, list...) {
			if !strings.Contains(text, r.old) {
				return "", fmt.Errorf("%s does not contain %q", s.file, r.old)
			}
			text = strings.ReplaceAll(text, r.old, r.new)
			if i == 0 {
				replaced = append(replaced, fmt.Sprintf("%s: %q -> %q", r.what, r.old, r.new))
			}
		}
		return text, nil
	}
	c := newCluster(t, o)
	t.Logf("replaced in %s:\n%s", s.file, strings.Join(replaced, "\n"))
	c.must(c.StartAll())
	return c
}

func appCluster(c *testcluster.Cluster, n *testcluster.Node, _ int) ([]replacement, error) {
	return []replacement{
		{"address", "listen: 0.0.0.0:8008", "listen: " + n.RESTAddress()},
		{"address", "connect_address: 10.0.0.1:8008", "connect_address: " + n.RESTAddress()},
		{"address", "10.0.10.1:2379,10.0.10.2:2379,10.0.10.3:2379", strings.Join(c.StoreHosts(n), ",")},
		{"address", "replicator 10.0.0.0/8", "replicator 127.0.0.0/8"},
		{"address", "listen: 0.0.0.0:5432", "listen: " + n.PGAddress()},
		{"address", "connect_address: 10.0.0.1:5432", "connect_address: " + n.PGAddress()},
		{"memory", "shared_buffers: 8GB", "shared_buffers: 32MB"},
		{"path", "/var/lib/pgsql/17/data", n.DataDir},
		{"path", "/usr/pgsql-17/bin", c.PGBin},
	}, nil
}

func onPremises(c *testcluster.Cluster, n *testcluster.Node, _ int) ([]replacement, error) {
	return []replacement{
		{"address", "192.168.34.124:8008", n.RESTAddress()},
		{"address", "192.168.34.137:2379,192.168.34.138:2379,192.168.34.139:2379", strings.Join(c.StoreHosts(n), ",")},
		{"address", "192.168.34.124:5432", n.PGAddress()},
		{"memory", "shared_buffers: 512MB", "shared_buffers: 32MB"},
		{"path", "/data/patroni", n.DataDir},
		{"path", "/tmp/pgpass", filepath.Join(n.Dir, "pgpass")},
	}, nil
}

func threeRegions(c *testcluster.Cluster, n *testcluster.Node, i int) ([]replacement, error) {
	rest, err := c.Authority.Issue("rest-"+n.Name, n.Host)
	if err != nil {
		return nil, err
	}
	etcd, err := c.Authority.Issue("etcd-client-" + n.Name)
	if err != nil {
		return nil, err
	}
	conf, err := n.MakeDir("conf", 0o700)
	if err != nil {
		return nil, err
	}
	hosts := c.StoreHosts(n)
	return []replacement{
		{"address", "listen: 0.0.0.0:8008", "listen: " + n.RESTAddress()},
		{"address", "connect_address: 10.1.0.10:8008", "connect_address: " + n.RESTAddress()},
		{"path", "/etc/patroni/ssl/patroni.pem", rest.Cert},
		{"path", "/etc/patroni/ssl/patroni-key.pem", rest.Key},
		{"path", "/etc/patroni/ssl/ca.pem", rest.CA},
		{"address", "10.1.0.10:2379", hosts[0]},
		{"address", "10.2.0.10:2379", hosts[1]},
		{"address", "10.3.0.10:2379", hosts[2]},
		{"path", "/etc/etcd/ssl/ca.pem", etcd.CA},
		{"path", "/etc/etcd/ssl/etcd-seoul.pem", etcd.Cert},
		{"path", "/etc/etcd/ssl/etcd-seoul-key.pem", etcd.Key},
		{"archive_command", "'pgbackrest --stanza=main archive-push %p'", "'true'"},
		{"address", "10.0.0.0/8", "127.0.0.0/8"},
		{"address", "listen: 0.0.0.0:5432", "listen: " + n.PGAddress()},
		{"address", "connect_address: 10.1.0.10:5432", "connect_address: " + n.PGAddress()},
		{"path", "/var/lib/postgresql/17/main", n.DataDir},
		{"path", "/usr/lib/postgresql/17/bin", c.PGBin},
		{"path", "/etc/postgresql/17/main", conf},
		{"path", "'/var/run/postgresql'", "'" + n.SocketDir + "'"},
		{"tag", "dc: seoul", "dc: " + []string{"seoul", "tokyo", "singapore"}[i]},
	}, nil
}

// switchover hands the leadership to a standby that may have it.
func (s sample) switchover(c *cluster, leader *testcluster.Node) {
	c.t.Helper()
	to := c.standby(leader)
	if s.sync {
		eventually(c.t, "a synchronous standby", func() (bool, string) {
			for _, n := range c.Nodes {
				if n != leader && n.HealthStatus(c.t.Context(), "/sync") == http.StatusOK {
					to = n
					return true, ""
				}
			}
			return false, "nobody answers /sync with 200"
		})
	}
	c.mustDo(func(ctx context.Context) error { return c.Switchover(ctx, leader, to) })
}

// checkBehindHAProxy follows the leader with the listeners of the user's haproxy.cfg that check
// over TLS.
func (s sample) checkBehindHAProxy(c *cluster) {
	c.t.Helper()
	h := c.startHAProxy(func(listener string) bool {
		return strings.HasPrefix(listener, "pg_") || listener == "stats"
	})
	old := c.awaitHealthy()
	c.awaitRouteTo(h, "pg_primary", old)
	s.switchover(c, old)
	leader := c.awaitHealthy()
	c.awaitRouteTo(h, "pg_primary", leader)
	c.awaitRouteNotTo(h, "pg_replicas", leader)
}
