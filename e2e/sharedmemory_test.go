//go:build linux

package e2e

import (
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// TestSharedMemoryChanges: a standby must not have less room in shared memory than the primary
// whose log it replays. So a smaller value comes to the leader first, and a greater one to the
// standbys; one rolling restart brings either to everybody.
func TestSharedMemoryChanges(t *testing.T) {
	t.Parallel()
	c := startCluster(t, testcluster.Options{Nodes: 2, Dynamic: quick()})
	for _, step := range []struct{ connections, workers string }{{"50", "8"}, {"60", "8"}, {"40", "12"}} {
		c.ctl("edit-config", "--force", "-p", "max_connections="+step.connections, "-p", "max_worker_processes="+step.workers)
		eventually(t, "all wait for a restart", func() (bool, string) {
			list := c.ctl("list", "-f", "tsv")
			return strings.Count(list, "->"+step.connections) == len(c.Nodes), list
		})
		if diff := c.ctl("config", "diff", "-f", "tsv"); strings.Count(diff, "max_connections") != len(c.Nodes) {
			t.Errorf("before the restart:\n%s", diff)
		}
		said := c.ctl("restart", "--pending", "--rolling", "--force")
		t.Log(said)
		c.healthy()
		if diff := c.ctl("config", "diff"); !strings.Contains(diff, "All parameters run as they are configured") {
			t.Errorf("after the restart:\n%s", diff)
		}
		for _, n := range c.Nodes {
			got := c.query(n, "select current_setting('max_connections') || ' ' || current_setting('max_worker_processes')")
			if want := step.connections + " " + step.workers; got != want {
				t.Errorf("%s runs with %s, want %s, after:\n%s", n.Name, got, want, said)
			}
		}
	}
}
