//go:build linux

package e2e

import (
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// TestSharedMemoryChanges: a standby's shared memory settings must not be lower than the primary's.
// So a lower value reaches the leader first, and a higher one the standbys. One rolling restart
// applies either to all members.
func TestSharedMemoryChanges(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	c := startCluster(t, testcluster.Options{Nodes: 2, Dynamic: longTTL()})
	for _, step := range []struct{ connections, workers string }{{"50", "8"}, {"60", "8"}, {"40", "12"}} {
		c.ctl("edit-config", "--force",
			"-p", "max_connections="+step.connections, "-p", "max_worker_processes="+step.workers)
		eventually(t, "all wait for a restart", func() (bool, string) {
			list := c.ctl("list", "-f", "tsv")
			return strings.Count(list, "->"+step.connections) == len(c.Nodes), list
		})
		if diff := c.ctl("config", "diff", "-f", "tsv"); strings.Count(diff, "max_connections") != len(c.Nodes) {
			t.Errorf("before the restart:\n%s", diff)
		}
		output := c.ctl("restart", "--pending", "--rolling", "--force")
		t.Log(output)
		c.awaitHealthy()
		if diff := c.ctl("config", "diff"); !strings.Contains(diff, "All parameters have their configured values") {
			t.Errorf("after the restart:\n%s", diff)
		}
		for _, n := range c.Nodes {
			got := c.query(n,
				"select current_setting('max_connections') || ' ' || current_setting('max_worker_processes')")
			if want := step.connections + " " + step.workers; got != want {
				t.Errorf("%s runs with %s, want %s, after:\n%s", n.Name, got, want, output)
			}
		}
	}
}
