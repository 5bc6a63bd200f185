//go:build linux

package e2e

import (
	"context"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/privilege"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// mistake is something that is wrong with one node that joins a healthy cluster.
type mistake struct {
	name string
	// apply introduces the mistake into cfg or the node's folder, before its agent starts.
	apply   func(c *cluster, n *testcluster.Node, cfg map[string]any)
	message string // a regular expression that the agent's log or explain must match
	// runs means that the agent must keep running and show its state. If neither runs nor exit is
	// set, it may do that or exit with an error.
	runs bool
	exit bool // the agent must exit with an error
}

var mistakes = []mistake{
	{name: "kubernetes", exit: true, message: `tanist\.yml:\d+: kubernetes\.labels: is missing`,
		apply: func(_ *cluster, _ *testcluster.Node, cfg map[string]any) {
			cfg["kubernetes"] = map[string]any{"namespace": "default"}
			delete(cfg, "etcd3")
		}},
	{name: "wrong type", exit: true, message: `tanist\.yml:\d+: restapi\.listen: must be`,
		apply: func(_ *cluster, _ *testcluster.Node, cfg map[string]any) {
			testcluster.Set(cfg, "restapi.listen", []any{1, 2})
		}},
	{name: "no store", exit: true, message: `no DCS is configured`,
		apply: func(_ *cluster, _ *testcluster.Node, cfg map[string]any) { delete(cfg, "etcd3") }},
	{name: "missing programs", exit: true, message: `/nowhere`,
		apply: func(_ *cluster, _ *testcluster.Node, cfg map[string]any) {
			testcluster.Set(cfg, "postgresql.bin_dir", "/nowhere")
		}},
	{name: "REST port in use", exit: true, message: `(?i)(address already in use|in use)`, apply: occupyRESTPort},
	{name: "directory is not PostgreSQL's", message: `not empty and holds no PostgreSQL cluster`,
		apply: func(c *cluster, n *testcluster.Node, _ map[string]any) {
			c.initdb(n, "-N") // for the folder and its owner
			c.must(os.Remove(filepath.Join(n.DataDir, "PG_VERSION")))
		}},
	{name: "other major version", message: `PostgreSQL 12`,
		apply: func(c *cluster, n *testcluster.Node, _ map[string]any) {
			c.initdb(n, "-N")
			c.must(os.WriteFile(filepath.Join(n.DataDir, "PG_VERSION"), []byte("12\n"), 0o600))
		}},
	{name: "other cluster", message: `(?i)(system (identifier|id)|another cluster|other cluster)`,
		apply: func(c *cluster, n *testcluster.Node, _ map[string]any) { c.initdb(n, "-N") }},
	{name: "other owner", message: `belongs to user \d+|cannot be read`,
		apply: func(c *cluster, n *testcluster.Node, _ map[string]any) {
			privilege.NeedRoot(c.t)
			c.must(os.Mkdir(n.DataDir, 0o755))
			c.must(os.WriteFile(filepath.Join(n.DataDir, "PG_VERSION"), []byte("15\n"), 0o600))
		}},
	{name: "two agents on one data directory", message: `(?i)(lock|another agent|already)`, exit: true,
		apply: func(c *cluster, _ *testcluster.Node, cfg map[string]any) {
			testcluster.Set(cfg, "postgresql.data_dir", c.Nodes[0].DataDir)
		}},
	{name: "store out of reach", runs: true, message: `(?i)(DCS is not accessible|connection refused)`,
		apply: func(_ *cluster, _ *testcluster.Node, cfg map[string]any) {
			testcluster.Set(cfg, "etcd3.hosts", "127.0.0.1:1")
		}},
	{name: "wrong password for replication", message: `password authentication failed`,
		apply: func(_ *cluster, _ *testcluster.Node, cfg map[string]any) {
			testcluster.Set(cfg, "postgresql.authentication.replication.password", "a wrong one")
		}},
}

// TestMistakes lets misconfigured nodes join a healthy cluster. Each reports its problem in one
// sentence, and the cluster is not affected.
//
//evidence:wrong-setting store_out_of_reach
func TestMistakes(t *testing.T) {
	t.Parallel()
	c := startCluster(t, testcluster.Options{Nodes: 1, Config: withPasswords})
	leader := c.awaitHealthy()
	for _, m := range mistakes {
		t.Run(m.name, func(t *testing.T) {
			sub := *c
			sub.t = t
			m.check(&sub)
		})
	}
	if now := c.awaitHealthy(); now != leader {
		t.Errorf("%s leads, %s did", now.Name, leader.Name)
	}
}

// withPasswords is BaseConfig with a server that requires a password from every client.
func withPasswords(c *testcluster.Cluster, n *testcluster.Node) (map[string]any, error) {
	cfg, err := testcluster.BaseConfig(c, n)
	if err != nil {
		return nil, err
	}
	testcluster.Set(cfg, "bootstrap.initdb", []any{map[string]any{"auth": "scram-sha-256"}, "data-checksums"})
	testcluster.Set(cfg, "bootstrap.pg_hba", []any{
		"host replication all 127.0.0.0/8 scram-sha-256",
		"host all all 127.0.0.0/8 scram-sha-256",
	})
	return cfg, nil
}

func (m mistake) check(c *cluster) {
	n, err := c.AddNode("odd-" + strings.ReplaceAll(m.name, " ", "-"))
	c.must(err)
	defer func() { c.Cluster.Nodes = c.Cluster.Nodes[:1] }()
	cfg, err := withPasswords(c.Cluster, n)
	c.must(err)
	m.apply(c, n, cfg)
	c.must(n.WriteConfig(cfg))
	c.must(n.Start())
	defer c.mustDo(n.KillHost)
	want := regexp.MustCompile(m.message)
	eventually(c.t, "it says "+m.message, func() (bool, string) {
		output := n.Log()
		if n.Running() {
			ctx, cancel := c.ctx()
			defer cancel()
			out, _, _ := c.Ctl(ctx, "explain", c.Scope, n.Name)
			output += out
		}
		return want.MatchString(output), output
	})
	m.checkExit(c, n)
	c.checkNoStackTrace(n.Log())
}

func (m mistake) checkExit(c *cluster, n *testcluster.Node) {
	if m.exit {
		c.mustDo(func(ctx context.Context) error {
			code, err := n.Exit(ctx)
			if code == 0 {
				c.t.Errorf("it exits with 0:\n%s", n.Log())
			}
			return err
		})
		return
	}
	if m.runs && !n.Running() {
		c.t.Errorf("the agent has ended:\n%s", n.Log())
	}
	if !n.Running() {
		return
	}
	c.must(n.Terminate())
	ctx, cancel := c.ctx()
	defer cancel()
	if _, err := n.Exit(ctx); err != nil {
		c.t.Errorf("%v\n%s", err, n.Log())
	}
}

// checkNoStackTrace checks that output meant for people has no stack trace.
func (c *cluster) checkNoStackTrace(log string) {
	c.t.Helper()
	for _, trace := range []string{"panic:", "goroutine ", "runtime error"} {
		if strings.Contains(log, trace) {
			c.t.Errorf("a stack trace:\n%s", log)
		}
	}
}

// initdb creates an unrelated cluster in the node's data directory.
func (c *cluster) initdb(n *testcluster.Node, options ...string) {
	c.t.Helper()
	ctx, cancel := c.ctx()
	defer cancel()
	command := []string{filepath.Join(c.PGBin, "initdb"), "-D", n.DataDir, "-U", "postgres", "-A", "trust"}
	out, code, err := c.Run(ctx, append(command, options...)...)
	if err != nil || code != 0 {
		c.t.Fatalf("initdb: exit %d, %v\n%s", code, err, out)
	}
}

func occupyRESTPort(c *cluster, n *testcluster.Node, _ map[string]any) {
	l, err := net.Listen("tcp4", n.RESTAddress())
	c.must(err)
	c.t.Cleanup(func() { _ = l.Close() })
}

// TestNoConfiguration starts the agent with nothing to read.
func TestNoConfiguration(t *testing.T) {
	c := newCluster(t, testcluster.Options{Nodes: 1})
	secret := filepath.Join(c.Dir, "secret.yml")
	c.must(os.WriteFile(secret, []byte("scope: x\n"), 0o000))
	for name, tc := range map[string]struct {
		args    []string
		message string
	}{
		"missing file":    {[]string{"/nowhere/tanist.yml"}, `/nowhere/tanist\.yml`},
		"unreadable file": {[]string{secret}, `secret\.yml.*(permission|cannot be read)`},
		"not YAML":        {[]string{c.writeFile("odd.yml", "scope: [1\n")}, `odd\.yml:\d+`},
		"no mapping":      {[]string{c.writeFile("list.yml", "- a\n- b\n")}, `list\.yml`},
		"unknown flag":    {[]string{"--no-such-flag"}, `no-such-flag`},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, cancel := c.ctx()
			defer cancel()
			out, code, err := c.Run(ctx, append([]string{c.Programs.Tanist()}, tc.args...)...)
			if err != nil || code <= 0 {
				t.Errorf("exit %d, %v", code, err)
			}
			if !regexp.MustCompile(tc.message).MatchString(out) {
				t.Errorf("it does not say %q:\n%s", tc.message, out)
			}
			c.checkNoStackTrace(out)
		})
	}
}

func (c *cluster) writeFile(name, text string) string {
	c.t.Helper()
	path, err := c.WriteFile(name, text)
	c.must(err)
	return path
}

// TestRefusesRoot: the agent refuses to run as root, because PostgreSQL would refuse later.
func TestRefusesRoot(t *testing.T) {
	privilege.NeedRoot(t)
	c := newCluster(t, testcluster.Options{Nodes: 1})
	ctx, cancel := c.ctx()
	defer cancel()
	out, err := exec.CommandContext(ctx, c.Programs.Tanist(), c.Nodes[0].ConfigFile).CombinedOutput()
	if err == nil || !strings.Contains(string(out), "root") {
		t.Errorf("as root: %v\n%s", err, out)
	}
	c.checkNoStackTrace(string(out))
}
