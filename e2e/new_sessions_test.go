//go:build linux

package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// failNewSessions hides a file that only a new session reads, until repair is called.
func failNewSessions(c *cluster, n *testcluster.Node) (repair func()) {
	file := filepath.Join(n.DataDir, "global", "pg_filenode.map")
	c.must(os.Rename(file, file+".away"))
	return func() { c.must(os.Rename(file+".away", file)) }
}

// TestPrimaryWithoutNewSessions: while the standby fails too, the cluster only reports it. Once the
// standby admits sessions, it takes over, even from an agent that never had a session.
//
//evidence:c12 may-skip
func TestPrimaryWithoutNewSessions(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	c := startCluster(t, testcluster.Options{Nodes: 2, Dynamic: shortTimeouts()})
	leader := c.awaitHealthy()
	standby := c.standby(leader)
	c.query(leader, "create table kept as select 1")
	repairStandby, repairLeader := failNewSessions(c, standby), failNewSessions(c, leader)

	eventually(t, "list to show it", func() (bool, string) {
		out := c.ctl("list")
		return strings.Contains(out, "| no writes ") && strings.Count(out, "[sessions-fail") == 2 &&
			strings.Count(out, "[no-writes") == 1, out
	})
	eventually(t, "the leader to stay", func() (bool, string) {
		out := c.ctl("explain", leader.Name)
		return strings.Contains(out, "no eligible standby reports that it accepts connections"), out
	})
	if out, code, err := c.Ctl(t.Context(), "doctor"); err != nil || code == 0 || !strings.Contains(out, "no-writes") {
		t.Errorf("doctor: exit %d, %v\n%s", code, err, out)
	}
	for path, want := range map[string]string{"/metrics": `kind="no-writes"`, "/primary": `"kind":"no-writes"`} {
		if code, body, err := leader.REST(t.Context(), "GET", path, nil); code != 200 || !strings.Contains(body, want) {
			t.Errorf("GET %s: %d, %v\n%s", path, code, err, body)
		}
	}

	c.mustDo(leader.KillAgent)
	c.must(leader.Start())
	repairStandby()
	if next := c.awaitNewLeader(leader); c.query(next, "table kept") != "1" {
		t.Error("the row is lost")
	}
	repairLeader()
	c.awaitHealthy()
	if events := c.ctl("events"); !strings.Contains(events, "new sessions fail") {
		t.Errorf("the hand-over has another cause:\n%s", events)
	}
}
