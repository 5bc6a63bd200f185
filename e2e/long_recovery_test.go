//go:build linux

package e2e

import (
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// TestCrashWithLongRecovery kills a leader that has 70 MB of WAL since its last checkpoint.
func TestCrashWithLongRecovery(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts agents, PostgreSQL and etcd: takes a while")
	}
	startForLongRecovery(t, 2).runPhases([]phase{
		{"the standby lacks a row", recoversInPlace},
		{"the standby has everything", handsOverAfterCrash},
	})
}

// TestStrictCrashWithLongRecovery needs a third member, which confirms the successor's commits.
func TestStrictCrashWithLongRecovery(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	c := startForLongRecovery(t, 3)
	c.patchConfig(c.awaitHealthy(), map[string]any{"synchronous_mode": true, "synchronous_mode_strict": true})
	eventually(t, "a synchronous standby", func() (bool, string) {
		out := c.ctl("list")
		return strings.Contains(out, "Sync Standby"), out
	})
	handsOverAfterCrash(c)
}

func startForLongRecovery(t *testing.T, nodes int) *cluster {
	c := startCluster(t, testcluster.Options{Nodes: nodes})
	c.patchConfig(c.awaitHealthy(), map[string]any{
		"postgresql": map[string]any{"parameters": map[string]any{"max_wal_size": "1GB", "autovacuum": "off"}},
	})
	return c
}

// prepareLongRecovery writes the WAL and then a table, and waits until the standby has both.
func (c *cluster) prepareLongRecovery(table string) (leader, standby *testcluster.Node) {
	leader = c.awaitHealthy()
	c.awaitQuery(leader, "1GB", "show max_wal_size")
	c.query(leader, "select count(pg_logical_emit_message(true, 'x', repeat('x', 1 << 20))) "+
		"from generate_series(1, 70)")
	c.checkReplication(leader, table)
	return leader, c.standby(leader)
}

func recoversInPlace(c *cluster) {
	leader, standby := c.prepareLongRecovery("before_the_first_crash")
	if found, err := leader.FreezeBackends("walsender"); found == 0 || err != nil {
		c.t.Fatalf("froze %d WAL senders: %v", found, err)
	}
	c.query(leader, "create table not_sent as select 42 as answer")
	c.must(leader.KillPostmaster())
	c.awaitLogLine(leader, "starting primary after failure")
	c.awaitRow(standby, "not_sent")
	if now := c.awaitHealthy(); now != leader {
		c.t.Errorf("%s leads, it was %s", now.Name, leader.Name)
	}
}

func handsOverAfterCrash(c *cluster) {
	old, _ := c.prepareLongRecovery("before_the_second_crash")
	c.must(old.KillPostmaster())
	leader := c.awaitNewLeader(old)
	c.awaitRow(leader, "before_the_second_crash")
	c.awaitHealthy()
	c.checkReplication(leader, "after_the_hand_over")
	if events := c.ctl("events"); !strings.Contains(events, "PostgreSQL crashed, and its recovery would replay") {
		c.t.Errorf("the events do not name the cause:\n%s", events)
	}
}
