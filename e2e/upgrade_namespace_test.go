//go:build linux

package e2e

import (
	"context"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// TestUpgradeNamespace upgrades a cluster whose files say `namespace: /`, which an earlier release
// read as service. The first upgraded member refuses to lead a second cluster at the root. It joins
// the others once its file names their namespace.
func TestUpgradeNamespace(t *testing.T) {
	dir := releaseDir(t, "732c243")
	present := builtPrograms(t)
	release, err := present.Replace(dir)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(release.Remove)
	in := func(namespace string) configFunc {
		return func(c *testcluster.Cluster, n *testcluster.Node) (map[string]any, error) {
			cfg, err := testcluster.BaseConfig(c, n)
			testcluster.Set(cfg, "namespace", namespace)
			return cfg, err
		}
	}
	c := startCluster(t, testcluster.Options{Programs: release, Nodes: 2, Dynamic: shortTimeouts(), Config: in("/")})
	old := c.awaitHealthy()
	first := c.standby(old)
	upgrade := func(n *testcluster.Node, namespace string) {
		c.mustDo(n.Stop)
		c.must(n.Install(present))
		cfg, err := in(namespace)(c.Cluster, n)
		c.must(err)
		c.must(n.WriteConfig(cfg))
		c.must(n.Start())
	}

	upgrade(first, "/")
	c.mustDo(func(ctx context.Context) error {
		code, err := first.Exit(ctx)
		if log := first.Log(); code != 1 || !strings.Contains(log, "set `namespace: service` on all members") {
			t.Errorf("the member ended with %d:\n%s", code, log)
		}
		return err
	})
	if pid, runs := first.Postmaster(); runs {
		t.Errorf("its server runs: %d", pid)
	}

	upgrade(first, "service")
	if now := c.awaitHealthy(); now != old {
		t.Errorf("%s leads, it was %s", now.Name, old.Name)
	}
	upgrade(old, "service")
	if now := c.awaitHealthy(); now != first {
		t.Errorf("%s leads after the upgrade of the last leader", now.Name)
	}
}
