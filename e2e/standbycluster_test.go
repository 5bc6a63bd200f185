//go:build linux

package e2e

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// TestStandbyCluster copies one cluster by another, loses the one that leads the copies, makes the
// copy a cluster of its own, and turns it back.
func TestStandbyCluster(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts agents, PostgreSQL and etcd: takes a while")
	}
	main := newCluster(t, testcluster.Options{Nodes: 1, Dynamic: quick()})
	archive, err := main.Nodes[0].MakeDir("archive", 0o755)
	main.must(err)
	cfg, err := testcluster.BaseConfig(main.Cluster, main.Nodes[0])
	main.must(err)
	testcluster.Set(cfg, "postgresql.parameters.archive_mode", "on")
	testcluster.Set(cfg, "postgresql.parameters.archive_command", "cp %p "+archive+"/%f")
	main.must(main.Nodes[0].WriteConfig(cfg))
	main.must(main.StartAll())
	source := main.healthy()
	remote := map[string]any{"host": source.Host, "port": source.PGPort}
	c := archiveCopy(t, source, archive)
	c.patch(c.Nodes[0], map[string]any{"standby_cluster": remote})

	copies := func(table string) {
		t.Helper()
		main.query(source, "create table "+table+" as select 1 as n")
		for _, n := range c.Nodes {
			if n.Running() {
				c.holds(n, table)
			}
		}
	}
	leader := c.standbyLeader(nil)
	copies("first")

	c.step(leader.KillHost)
	other := c.standbyLeader(leader)
	copies("after_the_loss")
	c.must(leader.Start())
	copies("both_again")

	c.patch(other, map[string]any{"standby_cluster": nil})
	now := c.healthy()
	c.replicated(now, "on_its_own")

	main.query(source, "create table only_there as select 1 as n")
	c.patch(now, map[string]any{"standby_cluster": remote})
	c.standbyLeader(nil)
	copies("a_copy_again")
	for _, n := range c.Nodes {
		if got := c.query(n, "select to_regclass('on_its_own') is null and to_regclass('only_there') is not null"); got != "true" {
			t.Errorf("%s is no copy of the other cluster", n.Name)
		}
	}

	leader = c.standbyLeader(nil) // the timeline that it reserved is used up
	c.patch(leader, map[string]any{"standby_cluster": nil})
	if now := c.healthy(); now != leader {
		t.Errorf("%s was promoted, not the standby leader %s", now.Name, leader.Name)
	}
}

// archiveCopy starts a standby cluster that knows nothing of source but a backup and the archive.
// It has lost its first leader when it is returned: the next one reads the archive as well, and
// does not follow the former, which follows it.
func archiveCopy(t *testing.T, source *testcluster.Node, archive string) *cluster {
	t.Helper()
	dynamic := quick()
	dynamic["standby_cluster"] = map[string]any{"restore_command": "cp " + archive + "/%f %p", "create_replica_methods": []any{"backup"}}
	c := newCluster(t, testcluster.Options{Nodes: 2, Scope: "copy", Dynamic: dynamic})
	for _, n := range c.Nodes {
		cfg, err := testcluster.BaseConfig(c.Cluster, n)
		c.must(err)
		testcluster.Set(cfg, "postgresql.backup", map[string]any{"no_leader": true, "no_params": true, "command": fmt.Sprintf(
			"%s/pg_basebackup --pgdata=%s --wal-method=none --checkpoint=fast --host=%s --port=%d --username=postgres", c.PGBin, n.DataDir, source.Host, source.PGPort)})
		c.must(n.WriteConfig(cfg))
	}
	c.must(c.StartAll())
	archived := func(table string) {
		t.Helper()
		c.query(source, "create table "+table+" as select 1 as n")
		c.query(source, "select pg_switch_wal()")
		for _, n := range c.Nodes {
			c.holds(n, table)
		}
	}
	leader := c.standbyLeader(nil)
	archived("by_archive")
	c.step(leader.KillHost)
	c.standbyLeader(leader)
	c.must(leader.Start())
	archived("by_archive_again")
	return c
}

// standbyLeader waits for a node that leads a standby cluster.
func (c *cluster) standbyLeader(not *testcluster.Node) (leader *testcluster.Node) {
	c.t.Helper()
	eventually(c.t, "a standby leader", func() (bool, string) {
		for _, n := range c.Nodes {
			if n != not && n.Running() && n.Says(c.t.Context(), "/standby-leader") == http.StatusOK {
				leader = n
			}
		}
		return leader != nil, "nobody answers /standby-leader with 200"
	})
	return leader
}

// holds waits until a table is on a node.
func (c *cluster) holds(n *testcluster.Node, table string) {
	c.t.Helper()
	eventually(c.t, n.Name+" has the table "+table, func() (bool, string) {
		ctx, cancel := c.ctx()
		defer cancel()
		rows, err := c.SQL(ctx, n, "select to_regclass('"+table+"') is not null")
		return err == nil && rows[0][0] == "true", errText(err)
	})
}

// patch changes the dynamic configuration by way of a node.
func (c *cluster) patch(n *testcluster.Node, change map[string]any) {
	c.t.Helper()
	code, answer, err := n.REST(c.t.Context(), http.MethodPatch, "/config", change)
	if err != nil || code != http.StatusOK {
		c.t.Fatalf("PATCH /config: %d %s %v", code, answer, err)
	}
}
