//go:build linux

package e2e

import (
	"context"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// After a failover in strict mode, a report blocks the replay on the only other standby.
func TestCommitsResumeBehindALongQuery(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	dynamic := strictWithLongTTL()
	dynamic["postgresql"] = map[string]any{"parameters": map[string]any{"max_standby_streaming_delay": -1}}
	c := startCluster(t, testcluster.Options{Dynamic: dynamic})
	old := c.awaitHealthy()
	c.writeAndAwait(old, "reported", c.Nodes...)
	for _, n := range c.Nodes {
		if n != old {
			c.holdTransaction(n, "select from reported")
		}
	}
	c.query(old, "truncate reported")
	end := c.query(old, "select pg_current_wal_flush_lsn()::text")
	c.awaitQuery(old, "2", "select count(*) from pg_stat_replication where flush_lsn >= '"+end+"'")

	c.mustDo(old.KillHost)
	leader := c.awaitNewLeader(old)
	c.query(leader, "create table resumed ()")
	for _, n := range c.Nodes {
		if n != old && n != leader {
			checkContains(t, n.Log(), "rule=follow.replay-blocked", "select from reported")
		}
	}
}

// holdTransaction runs sql in a transaction that stays open until the test ends.
func (c *cluster) holdTransaction(n *testcluster.Node, sql string) {
	cfg, err := c.ConnConfig(n, "postgres")
	c.must(err)
	session, err := pgx.ConnectConfig(c.t.Context(), cfg)
	c.must(err)
	c.t.Cleanup(func() { _ = session.Close(context.Background()) })
	_, err = session.Exec(c.t.Context(), "begin; "+sql)
	c.must(err)
}
