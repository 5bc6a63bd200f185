//go:build linux

package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/privilege"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// TestDiskFullWhileCloning gives a new member a disk that is too small, and then a larger one.
func TestDiskFullWhileCloning(t *testing.T) {
	privilege.NeedMounts(t)
	c := startCluster(t, testcluster.Options{Nodes: 1, Dynamic: shortTimeouts()})
	leader := c.awaitHealthy()
	n, _ := c.joinOnSmallDisk(12)
	awaitMessage := func(why string) {
		t.Helper()
		eventually(t, "it says "+why, func() (bool, string) {
			ctx, cancel := c.ctx()
			defer cancel()
			out, _, _ := c.Ctl(ctx, "explain", c.Scope, n.Name)
			output := out + n.Log()
			return strings.Contains(output, why), output
		})
	}
	awaitMessage("there is not enough space for a copy of " + leader.Name)
	_, err := n.MountTmpfs("disk", 30) // enough for the databases, but not for the WAL
	c.must(err)
	awaitMessage("No space left on device")
	if !n.Running() {
		t.Fatalf("the agent has ended:\n%s", n.Log())
	}
	if table := c.ctl("list"); !strings.Contains(table, n.Name) {
		t.Errorf("list does not show the member:\n%s", table)
	}
	if _, up := n.Postmaster(); up {
		t.Error("a server was started on half a clone")
	}
	_, err = n.MountTmpfs("disk", 300)
	c.must(err)
	c.checkReplication(leader, "on_a_larger_disk")
	c.awaitHealthy()
	c.checkNoStackTrace(n.Log())
}

// TestCloneSourceDies loses the leader's host while a new member clones from it. The member clones
// again from the next leader.
//
//evidence:c10
func TestCloneSourceDies(t *testing.T) {
	t.Parallel()
	c := startCluster(t, testcluster.Options{Nodes: 2, Dynamic: shortTimeouts()})
	old := c.awaitHealthy()
	n, err := c.AddNode("n3")
	c.must(err)
	cfg, err := testcluster.BaseConfig(c.Cluster, n)
	c.must(err)
	// At this rate an empty cluster takes about 7 s.
	testcluster.Set(cfg, "postgresql.basebackup", []any{map[string]any{"max-rate": "4M"}})
	c.must(n.WriteConfig(cfg))
	c.must(n.Start())
	eventually(t, "the clone is under way", func() (bool, string) {
		_, err := os.Stat(filepath.Join(n.DataDir, "base"))
		return err == nil, errText(err)
	})
	c.mustDo(old.KillHost)
	leader := c.awaitNewLeader(old)
	if now := c.awaitHealthy(); now != leader {
		t.Errorf("%s leads, %s did", now.Name, leader.Name)
	}
	if n.HealthStatus(t.Context(), "/replica") != 200 {
		t.Errorf("the new member is no replica:\n%s", n.Log())
	}
	c.must(old.Start())
	c.checkReplication(c.awaitHealthy(), "three_again")
}
