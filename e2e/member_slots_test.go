//go:build linux

package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
	"github.com/tanist-ha/tanist/postgres"
)

// TestAwayDuringFailover loses a standby, and then the leader. The WAL that the standby needs is
// older than the failover. The next leader has kept it, so no new clone is needed.
func TestAwayDuringFailover(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	if testing.Short() {
		t.Skip("starts agents, PostgreSQL and etcd: takes a while")
	}
	dynamic := shortTimeouts()
	dynamic["postgresql"] = map[string]any{
		"parameters": map[string]any{"min_wal_size": "32MB", "max_wal_size": "48MB", "wal_keep_size": "16MB"},
	}
	c := startCluster(t, testcluster.Options{Dynamic: dynamic})
	leader := c.awaitHealthy()
	c.checkReplication(leader, "before")
	var next, away *testcluster.Node
	for _, n := range c.Nodes {
		if n != leader {
			next, away = away, n
		}
	}
	slot := postgres.QuoteLiteral(postgres.SlotName(away.Name))
	eventually(t, "the other standby has a slot for it", func() (bool, string) {
		count := c.query(next, "select count(*) from pg_replication_slots where slot_name = "+slot)
		return count == "1", "there is none"
	})
	c.checkUpstreamIsRestored(next, away, leader)
	data := inodeOf(t, filepath.Join(away.DataDir, "PG_VERSION"))
	c.mustDo(away.KillHost)
	for range 8 {
		c.query(leader, "select pg_logical_emit_message(false, 'x', 'x')")
		c.query(leader, "select pg_switch_wal()")
	}
	c.checkReplicationWithout(leader, away)
	c.query(leader, "checkpoint")
	redo := c.query(leader, "select redo_lsn::text from pg_control_checkpoint()")
	eventually(t, next.Name+" has removed the WAL that no member needs", func() (bool, string) {
		c.query(next, "checkpoint")
		at := c.query(next, "select redo_lsn::text from pg_control_checkpoint() where redo_lsn >= '"+redo+"'")
		return at != "", "its last checkpoint is older than " + redo
	})

	c.mustDo(leader.KillHost)
	if now := c.awaitNewLeader(leader); now != next {
		t.Fatalf("%s leads", now.Name)
	}
	c.query(next, "checkpoint")
	c.must(away.Start())
	c.awaitTable(away, "after_the_loss")
	if inodeOf(t, filepath.Join(away.DataDir, "PG_VERSION")) != data {
		t.Errorf("%s was cloned again:\n%s", away.Name, away.Log())
	}
}

// checkUpstreamIsRestored points a standby at another standby with ALTER SYSTEM, and waits until it
// streams from the leader again.
func (c *cluster) checkUpstreamIsRestored(n, by, leader *testcluster.Node) {
	c.t.Helper()
	from := func() string {
		return c.query(n,
			"select sender_host || ':' || sender_port || ' ' || coalesce(slot_name, '') from pg_stat_wal_receiver")
	}
	right := from()
	if want := leader.PGAddress() + " " + postgres.SlotName(n.Name); right != want {
		c.t.Fatalf("it streams from %s, want %s", right, want)
	}
	c.query(n, fmt.Sprintf("alter system set primary_conninfo = 'host=%s port=%d user=postgres'", by.Host, by.PGPort))
	c.query(n, "alter system set primary_slot_name = ''")
	c.query(n, "select pg_reload_conf()")
	eventually(c.t, "it streams from another standby", func() (bool, string) {
		at := from()
		wasCorrected := strings.Contains(n.Log(), "this standby was manually pointed at")
		return wasCorrected || strings.HasPrefix(at, by.PGAddress()), at
	})
	eventually(c.t, "it streams from the leader again", func() (bool, string) {
		at := from()
		return at == right, at
	})
}
