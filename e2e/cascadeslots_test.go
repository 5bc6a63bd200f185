//go:build linux

package e2e

import (
	"context"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// TestSetupCascadeSlots loses a leader whose only successor streams from a standby that never
// leads. The consumer of a logical slot goes on there.
func TestSetupCascadeSlots(t *testing.T) {
	longForm(t)
	pgtest.RunAll(t, func(t *testing.T, binDir string) {
		c := startCluster(t, testcluster.Options{PGBin: binDir, Nodes: 3, Config: archiving})
		relay := c.healthy()
		leader, last := c.standbys(relay)
		c.patch(relay, parameters(map[string]any{"wal_receiver_status_interval": "1s"}))
		c.patch(relay, logicalSlot("feed", "postgres"))
		c.consumeUntilOn(relay, leader, "feed", countSlot("feed"))
		c.consumeUntilOn(relay, last, "feed", countSlot("feed"))
		c.healthy()
		c.tag(relay, map[string]any{"nofailover": true})
		c.step(func(ctx context.Context) error { return c.Switchover(ctx, relay, leader) })
		c.healthy()
		c.yields(relay, "off", "show hot_standby_feedback")

		c.tag(last, map[string]any{"replicatefrom": relay.Name})
		c.sends(relay, last)
		synced := pgtest.Major(t, binDir) >= 17
		if synced { // a plain copy of such a slot could not be advanced
			c.yields(leader, "1", countSlot("feed")+" and synced")
		} else { // make the agent copy the slot again, as it does for PostgreSQL's own copy
			c.yields(last, "1", "select count(pg_drop_replication_slot('feed'))")
		}
		c.yields(relay, "on", "show hot_standby_feedback")
		c.cascadeFollows(leader, relay, last)

		c.arrives(leader, "unread", last)
		c.step(leader.KillHost)
		if now := c.newLeader(leader); now != last {
			t.Fatalf("%s leads", now.Name)
		}
		c.arrives(last, "later")
		c.yields(last, "unread later", `select string_agg(substring(data from 'public\.(\w+): INSERT'), ' ')`+
			" from pg_logical_slot_peek_changes('feed', null, null)")
		c.must(leader.Start())
		c.consumeUntilOn(last, leader, "feed", countSlot("feed"))
		if synced {
			c.yields(leader, "1", countSlot("feed")+" and synced")
		}
	})
}

// cascadeFollows waits until the copy on the last member, and its slot on the leader, have
// advanced.
func (c *cluster) cascadeFollows(leader, relay, last *testcluster.Node) {
	c.t.Helper()
	for _, table := range []string{"first", "second"} {
		c.arrives(leader, table, last)
		end := "'" + c.query(leader, "select pg_current_wal_lsn()::text") + "'"
		c.consumeUntilOn(leader, last, "feed", countSlot("feed")+" and confirmed_flush_lsn >= "+end)
		c.yields(leader, "1", countSlot(last.Name)+" and not active and restart_lsn >= "+end)
	}
	c.yields(leader, "1", countSlot(relay.Name)+" and catalog_xmin is not null")
}
