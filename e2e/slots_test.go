//go:build linux

package e2e

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
	"github.com/tanist-ha/tanist/postgres/pgtest"
	"github.com/tanist-ha/tanist/rest/restclient"
)

// awaitQuery waits until a query on n returns this one value.
func (c *cluster) awaitQuery(n *testcluster.Node, want, sql string) {
	c.t.Helper()
	eventually(c.t, fmt.Sprintf("%s answers %q to: %s", n.Name, want, sql), func() (bool, string) {
		ctx, cancel := c.ctx()
		defer cancel()
		rows, err := c.SQL(ctx, n, sql)
		return len(rows) == 1 && rows[0][0] == want, fmt.Sprint(rows, err)
	})
}

// awaitCtlOutput waits until the output of tanistctl has the text.
func (c *cluster) awaitCtlOutput(text string, args ...string) {
	c.t.Helper()
	eventually(c.t, fmt.Sprintf("tanistctl %v prints %q", args, text), func() (bool, string) {
		ctx, cancel := c.ctx()
		defer cancel()
		out, _, err := c.Ctl(ctx, args...)
		return strings.Contains(strings.Join(strings.Fields(out), " "), text), fmt.Sprint(out, err)
	})
}

// swapRoles lets the other member of a pair lead.
func (c *cluster) swapRoles() (leader, former *testcluster.Node) {
	c.t.Helper()
	former = c.awaitHealthy()
	c.mustDo(func(ctx context.Context) error { return c.Switchover(ctx, former, c.standby(former)) })
	return c.awaitHealthy(), former
}

// nextWALFile makes a primary close its WAL file and remove those that nothing keeps.
func (c *cluster) nextWALFile(n *testcluster.Node) {
	c.t.Helper()
	c.query(n, "select pg_switch_wal()")
	c.query(n, "checkpoint")
}

// TestSlots follows replication slots through changes of the leader and of the configuration.
func TestSlots(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	pgtest.RunAll(t, func(t *testing.T, binDir string) {
		c := startCluster(t, testcluster.Options{PGBin: binDir, Nodes: 2, Config: withArchive})
		c.patchConfig(c.awaitHealthy(), parameters(map[string]any{
			"hot_standby_feedback": "on", "wal_receiver_status_interval": "1s",
		}))
		c.runPhases([]phase{
			{"a logical slot outlasts a stop of the cluster", slotOutlastsStop},
			{"a consumer misses nothing in a switchover", consumerMissesNothing},
			{"a former leader does not hold back vacuum", vacuumIsNotHeldBack},
			{"the configuration names another database", slotDiffers},
			{"a slot of an earlier leader leaves the configuration", inheritedSlotIsDropped},
			{"an application's failover slot", failoverSlotIsCopiedBack},
			{"budget and ignore_slots", slotOverBudget},
			{"a member's slot is invalidated", lostSlotComesBack},
		})
	})
}

func parameters(values map[string]any) map[string]any {
	return map[string]any{"postgresql": map[string]any{"parameters": values}}
}

func logicalSlot(name, database string) map[string]any {
	slot := map[string]any{"type": "logical", "database": database, "plugin": "test_decoding"}
	return map[string]any{"slots": map[string]any{name: slot}}
}

func countSlot(name string) string {
	return "select count(*) from pg_replication_slots where not temporary and slot_name = '" + name + "'"
}

// consumeUntil reads from a logical slot of the leader until a count on the standby is 1. A slot
// that stands still may never be copied.
func (c *cluster) consumeUntil(leader *testcluster.Node, slot, count string) {
	c.t.Helper()
	c.consumeUntilOn(leader, c.standby(leader), slot, count)
}

// consumeUntilOn is consumeUntil for one of several standbys.
func (c *cluster) consumeUntilOn(leader, standby *testcluster.Node, slot, count string) {
	c.t.Helper()
	c.awaitQuery(leader, "1", countSlot(slot))
	major := pgtest.Major(c.t, c.PGBin)
	eventually(c.t, "1 on the standby: "+count, func() (bool, string) {
		if major >= 17 {
			c.query(leader, "select pg_log_standby_snapshot()") // lets the slot's xmin move now, and not within 15 s
		}
		const advance = "select pg_replication_slot_advance($1, pg_current_wal_lsn()), pg_current_xact_id()::text"
		if _, err := c.SQL(c.t.Context(), leader, advance, slot); err != nil {
			return false, err.Error() // the agent may still be creating the slot
		}
		rows, err := c.SQL(c.t.Context(), standby, count)
		return err == nil && rows[0][0] == "1", fmt.Sprint(rows, err)
	})
}

func consumerMissesNothing(c *cluster) {
	leader := c.awaitHealthy()
	c.query(leader, "create table orders (id int)")
	c.consumeUntil(leader, "feed", countSlot("feed"))
	c.query(leader, "insert into orders values (1)")
	leader, _ = c.swapRoles()
	c.query(leader, "insert into orders values (2)")
	c.awaitQuery(leader, "2",
		"select count(*) from pg_logical_slot_peek_changes('feed', null, null) where data like '%orders: INSERT%'")
	c.consumeUntil(leader, "feed", countSlot("feed"))
}

// vacuumIsNotHeldBack: a slot keeps the xmin of its last user, and hot_standby_feedback would pass
// that on to the new leader for ever.
func vacuumIsNotHeldBack(c *cluster) {
	c.awaitQuery(c.standby(c.awaitHealthy()), "/",
		"select concat(xmin, '/', catalog_xmin) from pg_replication_slots where slot_type = 'physical'")
}

func slotDiffers(c *cluster) {
	leader := c.awaitHealthy()
	before, _ := c.standby(leader).Postmaster()
	c.patchConfig(leader, logicalSlot("feed", "template1"))
	c.awaitCtlOutput("the logical slot feed decodes database postgres", "explain", c.Scope, leader.Name)
	c.awaitQuery(leader, "1", countSlot("feed")+" and database = 'postgres'")
	if now, _ := c.standby(leader).Postmaster(); now != before {
		c.t.Error("the standby was restarted")
	}
}

func inheritedSlotIsDropped(c *cluster) {
	c.patchConfig(c.awaitHealthy(), map[string]any{"slots": nil})
	for _, n := range c.Nodes {
		c.awaitQuery(n, "0", countSlot("feed"))
	}
	// Until the leader's next loop, a switchover would be refused for lack of this slot.
	eventually(c.t, "/status no longer has the slot", func() (bool, string) {
		kv, err := c.Store.Get(c.t.Context(), c.Key("status"))
		if err != nil || kv == nil {
			return false, errText(err)
		}
		return !strings.Contains(string(kv.Value), "feed"), string(kv.Value)
	})
}

// failoverSlotIsCopiedBack: the original of such a slot stays on a former leader, where it stops
// the synchronization of all slots.
func failoverSlotIsCopiedBack(c *cluster) {
	if pgtest.Major(c.t, c.PGBin) < 17 {
		c.t.Skip("failover slots came with PostgreSQL 17")
	}
	leader := c.awaitHealthy()
	c.query(leader, "select pg_create_logical_replication_slot('app', 'test_decoding', failover => true)")
	c.query(leader, "select pg_create_logical_replication_slot('local', 'test_decoding')")
	c.patchConfig(leader, parameters(map[string]any{"sync_replication_slots": "on"}))
	c.consumeUntil(leader, "app", countSlot("app")+" and synced")
	leader, former := c.swapRoles()
	c.consumeUntil(leader, "app", countSlot("app")+" and synced")
	c.query(former, "select pg_drop_replication_slot('local')") // it was left alone
	c.query(leader, "select pg_drop_replication_slot('app')")
}

func slotOverBudget(c *cluster) {
	leader, physical := c.awaitHealthy(), map[string]any{"type": "physical"}
	c.patchConfig(leader, map[string]any{"slots": map[string]any{"idle": physical, "spared": physical},
		"ignore_slots": []any{map[string]any{"name": "spared"}}, "tanist": map[string]any{"slots_budget": "1MB"}})
	c.awaitQuery(leader, "1", countSlot("spared"))
	c.nextWALFile(leader)
	c.nextWALFile(leader)
	c.awaitCtlOutput("slots_budget", "list")
	c.patchConfig(leader, map[string]any{"slots": nil})
	c.awaitQuery(leader, "0", countSlot("idle"))
	c.query(leader, "select pg_drop_replication_slot('spared')")
}

// lostSlotComesBack: the standby catches up from the archive, and then streams through a new slot.
func lostSlotComesBack(c *cluster) {
	leader := c.awaitHealthy()
	n := c.standby(leader)
	c.patchConfig(leader, parameters(map[string]any{"max_slot_wal_keep_size": "16MB", "wal_keep_size": "16MB"}))
	c.awaitQuery(leader, "16MB", "show max_slot_wal_keep_size")
	_, err := n.FreezeBackends("walreceiver")
	c.must(err)
	c.query(leader, "select pg_terminate_backend(pid) from pg_stat_replication")
	for range 4 {
		c.nextWALFile(leader)
	}
	c.mustDo(func(ctx context.Context) error { return leader.WaitLog(ctx, "slot="+n.Name+" wal_status=lost") })
	n.ThawBackends("walreceiver")
	c.checkReplication(leader, "through_a_new_slot")
	c.awaitQuery(leader, "1", countSlot(n.Name)+" and active and wal_status = 'reserved'")
}

// slotOutlastsStop: the leader comes back as a standby, and is then elected. No other member has
// taken the slot over.
func slotOutlastsStop(c *cluster) {
	leader := c.awaitHealthy()
	c.patchConfig(leader, logicalSlot("feed", "postgres"))
	c.awaitQuery(leader, "1", countSlot("feed"))
	c.writeAndAwait(leader, "unread")
	c.mustDo(c.standby(leader).Stop)
	c.mustDo(leader.Stop)
	c.writeTags(leader, map[string]any{"nofailover": true})
	c.must(leader.Start())
	c.awaitStatus(leader, "runs as a standby", func(s restclient.Status) bool { // it may admit no client
		return s.Role == "replica" && s.State == "running"
	})
	c.setTags(leader, nil)
	c.awaitNewLeader(nil)
	c.must(c.standby(leader).Start())
	c.awaitQuery(leader, "1",
		"select count(*) from pg_logical_slot_peek_changes('feed', null, null) where data like '%unread: INSERT%'")
}
