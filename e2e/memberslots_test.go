//go:build linux

package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/postgres"
)

// TestAwayDuringFailover loses a standby, and then the leader. The log that the first one needs is
// older than the failover, and the next leader has kept it: nothing is copied anew.
func TestAwayDuringFailover(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts agents, PostgreSQL and etcd: takes a while")
	}
	dynamic := quick()
	dynamic["postgresql"] = map[string]any{"parameters": map[string]any{"min_wal_size": "32MB", "max_wal_size": "48MB", "wal_keep_size": "16MB"}}
	c := startCluster(t, testcluster.Options{Dynamic: dynamic})
	leader := c.healthy()
	c.replicated(leader, "before")
	var next, away *testcluster.Node
	for _, n := range c.Nodes {
		if n != leader {
			next, away = away, n
		}
	}
	slot := postgres.QuoteLiteral(postgres.SlotName(away.Name))
	eventually(t, "the other standby has a slot for it", func() (bool, string) {
		return c.query(next, "select count(*) from pg_replication_slots where slot_name = "+slot) == "1", "there is none"
	})
	c.misled(next, away, leader)
	data := fileID(t, filepath.Join(away.DataDir, "PG_VERSION"))
	c.step(away.KillHost)
	for range 8 {
		c.query(leader, "select pg_logical_emit_message(false, 'x', 'x')")
		c.query(leader, "select pg_switch_wal()")
	}
	c.replicatedOn(leader, away)
	c.query(leader, "checkpoint")
	redo := c.query(leader, "select redo_lsn::text from pg_control_checkpoint()")
	eventually(t, next.Name+" has let go of the log that nobody needs", func() (bool, string) {
		c.query(next, "checkpoint")
		at := c.query(next, "select redo_lsn::text from pg_control_checkpoint() where redo_lsn >= '"+redo+"'")
		return at != "", "its last checkpoint is older than " + redo
	})

	c.step(leader.KillHost)
	if now := c.newLeader(leader); now != next {
		t.Fatalf("%s leads", now.Name)
	}
	c.query(next, "checkpoint")
	c.must(away.Start())
	c.holds(away, "after_the_loss")
	if fileID(t, filepath.Join(away.DataDir, "PG_VERSION")) != data {
		t.Errorf("%s was copied anew:\n%s", away.Name, away.Log())
	}
}

// misled makes a standby stream from another one, as ALTER SYSTEM does, and waits until it streams
// from the leader again.
func (c *cluster) misled(n, by, leader *testcluster.Node) {
	c.t.Helper()
	from := func() string {
		return c.query(n, "select sender_host || ':' || sender_port || ' ' || coalesce(slot_name, '') from pg_stat_wal_receiver")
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
		return strings.HasPrefix(at, by.PGAddress()), at
	})
	eventually(c.t, "it streams from the leader again", func() (bool, string) {
		at := from()
		return at == right, at
	})
}
