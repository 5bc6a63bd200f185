//go:build linux

package e2e

import (
	"context"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// TestSetupCascadeSlots loses a leader whose only successor streams from a standby that never
// leads. The consumer of a logical slot continues on that successor.
func TestSetupCascadeSlots(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	pgtest.RunAll(t, func(t *testing.T, binDir string) {
		c := startCluster(t, testcluster.Options{PGBin: binDir, Nodes: 3, Config: withArchive})
		relay := c.awaitHealthy()
		leader, last := c.standbys(relay)
		c.patchConfig(relay, parameters(map[string]any{"wal_receiver_status_interval": "1s"}))
		c.patchConfig(relay, logicalSlot("feed", "postgres"))
		c.consumeUntilOn(relay, leader, "feed", countSlot("feed"))
		c.consumeUntilOn(relay, last, "feed", countSlot("feed"))
		c.awaitHealthy()
		c.setTags(relay, map[string]any{"nofailover": true})
		c.mustDo(func(ctx context.Context) error { return c.Switchover(ctx, relay, leader) })
		c.awaitHealthy()
		c.awaitQuery(relay, "off", "show hot_standby_feedback")

		c.setTags(last, map[string]any{"replicatefrom": relay.Name})
		c.awaitStreamsTo(relay, last)
		synced := pgtest.Major(t, binDir) >= 17
		if synced { // a plain copy of such a slot could not be advanced
			c.awaitQuery(leader, "1", countSlot("feed")+" and synced")
		} else { // make the agent copy the slot again, as it does for PostgreSQL's own copy
			c.awaitQuery(last, "1", "select count(pg_drop_replication_slot('feed'))")
		}
		c.awaitQuery(relay, "on", "show hot_standby_feedback")
		c.awaitCascadeSlots(leader, relay, last)

		c.writeAndAwait(leader, "unread", last)
		c.mustDo(leader.KillHost)
		if now := c.awaitNewLeader(leader); now != last {
			t.Fatalf("%s leads", now.Name)
		}
		c.writeAndAwait(last, "later")
		c.awaitQuery(last, "unread later", `select string_agg(substring(data from 'public\.(\w+): INSERT'), ' ')`+
			" from pg_logical_slot_peek_changes('feed', null, null)")
		c.must(leader.Start())
		c.consumeUntilOn(last, leader, "feed", countSlot("feed"))
		if synced {
			c.awaitQuery(leader, "1", countSlot("feed")+" and synced")
		}
	})
}

// awaitCascadeSlots waits until the copy on the last member, and its slot on the leader, have
// advanced.
func (c *cluster) awaitCascadeSlots(leader, relay, last *testcluster.Node) {
	c.t.Helper()
	for _, table := range []string{"first", "second"} {
		c.writeAndAwait(leader, table, last)
		end := "'" + c.query(leader, "select pg_current_wal_lsn()::text") + "'"
		c.consumeUntilOn(leader, last, "feed", countSlot("feed")+" and confirmed_flush_lsn >= "+end)
		c.awaitQuery(leader, "1", countSlot(last.Name)+" and not active and restart_lsn >= "+end)
	}
	c.awaitQuery(leader, "1", countSlot(relay.Name)+" and catalog_xmin is not null")
}
