//go:build linux

package e2e

import (
	"context"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// TestGarbageInKeys writes nonsense, and one very large value, where a healthy cluster keeps its
// state.
func TestGarbageInKeys(t *testing.T) {
	t.Parallel()
	c := startCluster(t, testcluster.Options{Nodes: 2, Dynamic: shortTimeouts()})
	leader := c.awaitHealthy()
	large := strings.Repeat("x", 1<<20) // etcd takes 1.5 MB
	for key, value := range map[string]string{
		"config":        "{not json",
		"status":        "garbage",
		"failover":      `["a list"]`,
		"sync":          "\x00\xff",
		"history":       `{"an": "object"}`,
		"failsafe":      "17",
		"members/ghost": "no member",
		"members/large": large,
		"unknown":       large,
	} {
		c.mustDo(func(ctx context.Context) error { return c.Etcd.Put(ctx, c.Key(key), value) })
	}
	c.checkReplication(leader, "in_spite_of_garbage")
	if now := c.awaitHealthy(); now != leader {
		t.Errorf("%s leads, %s did", now.Name, leader.Name)
	}
	if table := c.ctl("list"); !strings.Contains(table, "members/ghost") {
		t.Errorf("list does not say which key cannot be understood:\n%s", table)
	}
	for _, n := range c.Nodes {
		c.checkNoStackTrace(n.Log())
	}
	c.mustDo(func(ctx context.Context) error { return c.Switchover(ctx, leader, c.standby(leader)) })
	c.checkReplication(c.awaitHealthy(), "and_after_a_switchover")
}

// TestDeadBootstrap: a member created the initialize key and died.
//
//evidence:c10
func TestDeadBootstrap(t *testing.T) {
	c := newCluster(t, testcluster.Options{Nodes: 1})
	c.mustDo(func(ctx context.Context) error { return c.Etcd.Put(ctx, c.Key("initialize"), "") })
	c.must(c.StartAll())
	eventually(t, "explain mentions the key", func() (bool, string) {
		ctx, cancel := c.ctx()
		defer cancel()
		out, code, err := c.Ctl(ctx, "explain", c.Scope, c.Nodes[0].Name)
		return err == nil && code == 0 && strings.Contains(out, "tanistctl remove "+c.Scope), out
	})
	c.run("sh", "-c", `printf '%s\nYes I am aware\n' "$3" | "$1" -c "$2" remove "$3"`,
		"sh", c.Programs.Tanistctl(), c.Nodes[0].ConfigFile, c.Scope)
	c.awaitHealthy()
}

// TestLeaderKeyWithoutSession: a key that an operator puts by hand never expires, in any store
// (safety 2.8).
//
//evidence:sessionless-key etcd
//evidence:sessionless-key consul
//evidence:sessionless-key zookeeper
func TestLeaderKeyWithoutSession(t *testing.T) {
	kinds := []testcluster.Kind{testcluster.EtcdStore, testcluster.ConsulStore, testcluster.ZooKeeperStore}
	for _, kind := range kinds {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			checkLeaderKeyWithoutSession(t, kind)
		})
	}
}

func checkLeaderKeyWithoutSession(t *testing.T, kind testcluster.Kind) {
	c := startCluster(t, testcluster.Options{Kind: kind, Nodes: 1, Dynamic: shortTimeouts()})
	n := c.awaitHealthy()
	c.mustDo(n.Stop)
	c.mustDo(func(ctx context.Context) error { return c.Store.Put(ctx, c.Key("leader"), "ghost") })
	c.must(n.Start())
	eventually(t, "explain tells how to clear it", func() (bool, string) {
		ctx, cancel := c.ctx()
		defer cancel()
		out, _, _ := c.Ctl(ctx, "explain", c.Scope, n.Name)
		explained := strings.Contains(out, "ghost") && strings.Contains(out, "never expires")
		return explained && strings.Contains(out, "tanistctl failover"), out
	})
	if table := c.ctl("list"); !strings.Contains(table, "ghost") {
		t.Errorf("list does not show it:\n%s", table)
	}
	c.awaitCtlOutput("| "+n.Name+" ", "list")
	c.ctl("failover", "--candidate", n.Name, "--force")
	c.awaitHealthy()
}

// TestWrongStoreCredentials: a store that asks for a password, and agents that have none, a wrong
// one, and the right one.
//
//evidence:wrong-setting
func TestWrongStoreCredentials(t *testing.T) {
	c := newCluster(t, testcluster.Options{Nodes: 1})
	c.mustDo(func(ctx context.Context) error { return c.Etcd.EnableAuth(ctx, "the right one") })
	n := c.Nodes[0]
	for _, tc := range []struct{ name, password, message string }{
		{"none", "", `(?i)(user name is empty|user.*(empty|needed)|authentication|permission denied|username)`},
		{"wrong", "a wrong one", `(?i)(authentication failed|invalid user (ID|name) or password|user.*password)`},
	} {
		t.Run(tc.name, func(t *testing.T) {
			cfg, err := testcluster.BaseConfig(c.Cluster, n)
			c.must(err)
			if tc.password != "" {
				testcluster.Set(cfg, "etcd3.username", "root")
				testcluster.Set(cfg, "etcd3.password", tc.password)
			}
			c.must(n.WriteConfig(cfg))
			c.must(n.Start())
			c.checkStaysDown(t, n, tc.message)
		})
	}
	cfg, err := testcluster.BaseConfig(c.Cluster, n)
	c.must(err)
	testcluster.Set(cfg, "etcd3.username", "root")
	testcluster.Set(cfg, "etcd3.password", "the right one")
	c.must(n.WriteConfig(cfg))
	c.must(n.Start())
	c.awaitHealthy()
}

// TestWrongStoreCertificates runs an etcd that requires a client certificate. The agent trusts
// another authority, presents no certificate or one from another authority, does not use TLS, or
// connects to something other than etcd. Finally it is configured correctly.
//
//evidence:wrong-setting
//evidence:wrong-setting no_etcd
func TestWrongStoreCertificates(t *testing.T) {
	t.Parallel()
	issue := func(a *testcluster.Authority, address string) (*testcluster.TLSFiles, error) {
		return a.Issue("etcd", address)
	}
	c := newCluster(t, testcluster.Options{Nodes: 1, EtcdTLS: issue})
	n := c.Nodes[0]
	own, err := c.Authority.Issue("agent")
	c.must(err)
	elsewhere := filepath.Join(c.Dir, "elsewhere")
	c.must(os.Mkdir(elsewhere, 0o755))
	otherCA, err := testcluster.NewAuthority(elsewhere)
	c.must(err)
	foreign, err := otherCA.Issue("agent")
	c.must(err)
	web := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(web.Close)
	start := func(section map[string]string) {
		cfg, err := testcluster.BaseConfig(c.Cluster, n)
		c.must(err)
		for key, value := range section {
			testcluster.Set(cfg, "etcd3."+key, value)
		}
		c.must(n.WriteConfig(cfg))
		c.must(n.Start())
	}
	for name, tc := range map[string]struct {
		section map[string]string
		message string
	}{
		"another authority": {
			map[string]string{"protocol": "https", "cacert": foreign.CA, "cert": own.Cert, "key": own.Key},
			`is not signed by the CA in cacert`,
		},
		"no certificate": {
			map[string]string{"protocol": "https", "cacert": own.CA},
			`did not accept the client certificate`,
		},
		"foreign certificate": {
			map[string]string{"protocol": "https", "cacert": own.CA, "cert": foreign.Cert, "key": foreign.Key},
			`did not accept the client certificate`,
		},
		"no TLS": {nil, `may speak TLS`},
		"no etcd": {
			map[string]string{"hosts": strings.TrimPrefix(web.URL, "http://")},
			`something other than etcd listens there`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			start(tc.section)
			c.checkStaysDown(t, n, tc.message)
		})
	}
	start(map[string]string{"protocol": "https", "cacert": own.CA, "cert": own.Cert, "key": own.Key})
	c.awaitHealthy()
}

// checkStaysDown waits until the node logs why it cannot reach the store. It checks that the node
// has started no server and logged no stack trace, and then kills it.
func (c *cluster) checkStaysDown(t *testing.T, n *testcluster.Node, pattern string) {
	t.Helper()
	want := regexp.MustCompile(pattern)
	eventually(t, "it says so", func() (bool, string) { return want.MatchString(n.Log()), n.Log() })
	if _, up := n.Postmaster(); up {
		t.Error("a server was started without the store")
	}
	c.checkNoStackTrace(n.Log())
	c.mustDo(n.KillHost)
	c.must(os.Remove(n.LogFile))
}
