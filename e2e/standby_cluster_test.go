//go:build linux

package e2e

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/writers"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// TestStandbyCluster starts a standby cluster, loses its leader, promotes it to an independent
// cluster, and demotes it again.
func TestStandbyCluster(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts agents, PostgreSQL and etcd: takes a while")
	}
	main := newCluster(t, testcluster.Options{Nodes: 1, Dynamic: shortTimeouts()})
	archive, err := main.Nodes[0].MakeDir("archive", 0o755)
	main.must(err)
	cfg, err := testcluster.BaseConfig(main.Cluster, main.Nodes[0])
	main.must(err)
	testcluster.Set(cfg, "postgresql.parameters.archive_mode", "on")
	testcluster.Set(cfg, "postgresql.parameters.archive_command", "cp %p "+archive+"/%f")
	main.must(main.Nodes[0].WriteConfig(cfg))
	main.must(main.StartAll())
	source := main.awaitHealthy()
	remote := map[string]any{"host": source.Host, "port": source.PGPort}
	c := startArchiveStandbyCluster(t, source, archive)
	c.patchConfig(c.Nodes[0], map[string]any{"standby_cluster": remote})

	copies := func(table string) {
		t.Helper()
		main.query(source, "create table "+table+" as select 1 as n")
		for _, n := range c.Nodes {
			if n.Running() {
				c.awaitTable(n, table)
			}
		}
	}
	leader := c.awaitStandbyLeader(nil)
	copies("first")

	c.mustDo(leader.KillHost)
	other := c.awaitStandbyLeader(leader)
	copies("after_the_loss")
	c.must(leader.Start())
	copies("both_again")

	c.patchConfig(other, map[string]any{"standby_cluster": nil})
	now := c.awaitHealthy()
	c.checkReplication(now, "on_its_own")

	main.query(source, "create table only_there as select 1 as n")
	c.patchConfig(now, map[string]any{"standby_cluster": remote})
	c.awaitStandbyLeader(nil)
	copies("a_copy_again")
	for _, n := range c.Nodes {
		const isCopy = "select to_regclass('on_its_own') is null and to_regclass('only_there') is not null"
		if c.query(n, isCopy) != "true" {
			t.Errorf("%s is no copy of the other cluster", n.Name)
		}
	}

	leader = c.awaitStandbyLeader(nil) // the timeline that it reserved is used up
	c.patchConfig(leader, map[string]any{"standby_cluster": nil})
	if now := c.awaitHealthy(); now != leader {
		t.Errorf("%s was promoted, not the standby leader %s", now.Name, leader.Name)
	}
}

// TestBusyStandbyClusterSwitchesOver moves the standby leader while WAL keeps arriving, so that the
// former leader stays ahead. Nobody may take that WAL for a primary that is still alive.
func TestBusyStandbyClusterSwitchesOver(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	main := startCluster(t, testcluster.Options{Nodes: 1})
	source := main.awaitHealthy()
	c := newStandbyCluster(t, 3, map[string]any{"host": source.Host, "port": source.PGPort}, "")
	c.must(c.StartAll())
	leader := c.awaitStandbyLeader(nil)
	c.patchConfig(leader, map[string]any{"ttl": 600}) // the key of a frozen agent stays
	c.writeAndAwait(source, "first", c.Nodes...)
	cfg, err := main.ConnConfigAll("postgres")
	main.must(err)
	main.startWriters(source, writers.Options{Only: &writers.Application{
		Config: &cfg.Config, Clients: 4, Interval: time.Millisecond, Timeout: waitTimeout,
	}})

	c.ctl("switchover", "--force")
	leader = c.awaitStandbyLeader(leader)
	c.writeAndAwait(source, "second", c.Nodes...)

	// While it waits for a silent member, the candidate sees that WAL arrives.
	others := slices.DeleteFunc(slices.Clone(c.Nodes), func(n *testcluster.Node) bool { return n == leader })
	c.must(others[0].FreezeAgent())
	c.ctl("switchover", "--candidate", others[1].Name, "--force")
	c.must(others[0].ThawAgent())
	c.writeAndAwait(source, "third", c.Nodes...)
	if strings.Contains(others[1].Log(), "rule=vacant.receiving") {
		t.Errorf("%s waited for the WAL to end", others[1].Name)
	}
}

// startArchiveStandbyCluster starts a standby cluster that has only a backup of source and its
// archive. It also kills and restarts the first leader. The next leader must read the archive too,
// and must not follow the former leader, which follows it.
func startArchiveStandbyCluster(t *testing.T, source *testcluster.Node, archive string) *cluster {
	t.Helper()
	dynamic := shortTimeouts()
	dynamic["standby_cluster"] = map[string]any{
		"restore_command":        "cp " + archive + "/%f %p",
		"create_replica_methods": []any{"backup"},
	}
	c := newCluster(t, testcluster.Options{Nodes: 2, Scope: "copy", Dynamic: dynamic})
	for _, n := range c.Nodes {
		cfg, err := testcluster.BaseConfig(c.Cluster, n)
		c.must(err)
		command := fmt.Sprintf(
			"%s/pg_basebackup --pgdata=%s --wal-method=none --checkpoint=fast --host=%s --port=%d --username=postgres",
			c.PGBin, n.DataDir, source.Host, source.PGPort)
		testcluster.Set(cfg, "postgresql.backup",
			map[string]any{"no_leader": true, "no_params": true, "command": command})
		c.must(n.WriteConfig(cfg))
	}
	c.must(c.StartAll())
	archived := func(table string) {
		t.Helper()
		c.query(source, "create table "+table+" as select 1 as n")
		c.query(source, "select pg_switch_wal()")
		for _, n := range c.Nodes {
			c.awaitTable(n, table)
		}
	}
	leader := c.awaitStandbyLeader(nil)
	archived("by_archive")
	c.mustDo(leader.KillHost)
	c.awaitStandbyLeader(leader)
	c.must(leader.Start())
	archived("by_archive_again")
	return c
}

// awaitStandbyLeader waits for a node that leads a standby cluster.
func (c *cluster) awaitStandbyLeader(not *testcluster.Node) (leader *testcluster.Node) {
	c.t.Helper()
	eventually(c.t, "a standby leader", func() (bool, string) {
		for _, n := range c.Nodes {
			if n != not && n.Running() && n.HealthStatus(c.t.Context(), "/standby-leader") == http.StatusOK {
				leader = n
			}
		}
		return leader != nil, "nobody answers /standby-leader with 200"
	})
	return leader
}

// awaitTable waits until a table is on a node.
func (c *cluster) awaitTable(n *testcluster.Node, table string) {
	c.t.Helper()
	eventually(c.t, n.Name+" has the table "+table, func() (bool, string) {
		ctx, cancel := c.ctx()
		defer cancel()
		rows, err := c.SQL(ctx, n, "select to_regclass('"+table+"') is not null")
		return err == nil && rows[0][0] == "true", errText(err)
	})
}

// patchConfig changes the dynamic configuration through the REST API of n.
func (c *cluster) patchConfig(n *testcluster.Node, change map[string]any) {
	c.t.Helper()
	ctx, cancel := c.ctx()
	defer cancel()
	code, answer, err := n.RESTWithoutTimeout(ctx, http.MethodPatch, "/config", change)
	if err != nil || code != http.StatusOK {
		c.t.Fatalf("PATCH /config: %d %s %v", code, answer, err)
	}
}
