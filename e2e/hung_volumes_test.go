//go:build linux

package e2e

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/privilege"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// extraVolume names a disk of each member that has neither its data directory nor its WAL.
const extraVolume = "extra"

// startWithVolumes starts two members. prepare runs on the leader, before the standby is cloned.
func startWithVolumes(
	t *testing.T, prepare func(*cluster, *testcluster.Node),
) (*cluster, map[*testcluster.Node]*testcluster.Disk) {
	privilege.NeedMounts(t)
	t.Parallel()
	dynamic := shortTimeouts()
	dynamic["ttl"] = 10 // for a busy machine
	c := newCluster(t, testcluster.Options{Nodes: 2, Dynamic: dynamic})
	disks := map[*testcluster.Node]*testcluster.Disk{}
	for _, n := range c.Nodes {
		disk, err := n.AddDisk(extraVolume, 100)
		c.must(err)
		disks[n] = disk
		t.Cleanup(func() { _ = disk.Thaw() }) // it fails unless the test has left the disk frozen
	}
	first, second := c.Nodes[0], c.Nodes[1]
	mapping := map[string]any{"tablespace-mapping": on(first, extraVolume) + "=" + on(second, extraVolume)}
	c.addSettings(second, map[string]any{"postgresql.basebackup": []any{mapping}})
	c.must(first.Start())
	c.awaitNewLeader(nil)
	c.run("mkdir", on(first, extraVolume))
	prepare(c, first)
	c.must(second.Start())
	c.awaitHealthy()
	return c, disks
}

func createTablespace(c *cluster, leader *testcluster.Node) {
	c.query(leader, fmt.Sprintf("create tablespace extra location '%s'", on(leader, extraVolume)))
	c.query(leader, "create table kept tablespace extra as select 1 n")
}

func TestTablespaceThatHangsOrFails(t *testing.T) {
	tier.NeedAll(t)
	c, disks := startWithVolumes(t, createTablespace)
	first, second := c.Nodes[0], c.Nodes[1]

	c.must(disks[second].Freeze())
	// The standby has not noticed it yet.
	c.checkCtlFails(second.Name, "switchover", "--candidate", second.Name, "--force")
	if got := c.query(first, "select pg_is_in_recovery()::text"); got != "false" {
		t.Fatal("the primary was stopped for a standby whose disk hangs")
	}
	hangs := "the tablespace in " + on(second, extraVolume) + " hangs"
	c.awaitCtlOutput(hangs, "list")
	c.checkCtlFails(hangs, "switchover", "--candidate", second.Name, "--force")
	c.must(disks[second].Thaw())

	c.must(disks[first].Freeze())
	c.awaitNewLeader(first)
	c.must(disks[first].Thaw())
	c.awaitHealthy()

	c.must(disks[second].Detach())
	if got := c.query(c.awaitNewLeader(second), "select n from kept"); got != "1" {
		t.Errorf("the table has %q", got)
	}
}

// The leader's server has crashed, and a backend hangs on a disk that no probe writes to.
func TestBackendThatCannotBeKilled(t *testing.T) {
	tier.NeedAll(t)
	c, disks := startWithVolumes(t, func(*cluster, *testcluster.Node) {})
	leader := c.Nodes[0]
	c.must(disks[leader].Freeze())
	ended := make(chan error, 1)
	go func() { ended <- leader.Exec(t.Context(), "copy (select 1) to '"+on(leader, extraVolume)+"/export'") }()
	eventually(t, "the COPY hangs", func() (bool, string) {
		pid := c.query(leader, "select coalesce(max(pid), 0) from pg_stat_activity where query like 'copy%'")
		stat, err := os.ReadFile("/proc/" + pid + "/stat")
		return err == nil && strings.Contains(string(stat), ") D "), fmt.Sprint(string(stat), err)
	})
	c.must(leader.KillPostmaster())
	c.awaitNewLeader(leader)
	c.must(disks[leader].Thaw())
	if err := <-ended; err == nil {
		t.Error("the backend that was killed has reported a success")
	}
	c.awaitHealthy()
}
