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
)

// TestSetupLogicalSlots follows a slot that its consumer has made, as Debezium and Patroni do.
//
//evidence:consumers may-skip
func TestSetupLogicalSlots(t *testing.T) {
	t.Parallel()
	pgtest.RunAll(t, func(t *testing.T, binDir string) {
		c := startCluster(t, testcluster.Options{PGBin: binDir, Nodes: 2, Config: withArchive})
		c.runPhases([]phase{
			{"the slot is adopted, copied and advanced", foreignSlotIsAdopted},
			{"a switchover would lose it", switchoverWouldLoseSlot},
			{"a slot cannot be created", slotCannotBeCreated},
			{"consumers wait for the synchronous standby", consumersWaitForStandby},
		})
	})
}

func foreignSlotIsAdopted(c *cluster) {
	leader := c.awaitHealthy()
	c.query(leader, "select pg_create_logical_replication_slot('feed', 'test_decoding')")
	c.patchConfig(leader, logicalSlot("feed", "postgres"))
	c.consumeUntil(leader, "feed", countSlot("feed"))
	leader, _ = c.swapRoles()
	promoted := c.query(leader, "select pg_current_wal_lsn()::text")
	c.writeAndAwait(leader, "after_the_switchover")
	c.consumeUntil(leader, "feed", countSlot("feed")+" and confirmed_flush_lsn > '"+promoted+"'")
}

func switchoverWouldLoseSlot(c *cluster) {
	leader := c.awaitHealthy()
	n := c.standby(leader)
	c.writeAndAwait(leader, "not_consumed")
	c.query(leader, "select pg_switch_wal()::text")
	c.query(leader, "checkpoint")
	c.writeAndAwait(leader, "checkpointed", n)
	c.query(n, "checkpoint") // no new copy begins while the consumer needs an earlier segment
	c.setTags(n, map[string]any{"nofailover": true})
	c.awaitQuery(n, "0", countSlot("feed"))
	c.setTags(n, nil)
	c.awaitCtlOutput(n.Name+" has no copy of the logical slots feed", "list")
	switchover := func(flags ...string) (string, int) {
		ctx, cancel := c.ctx()
		defer cancel()
		out, code, err := c.Ctl(ctx, append([]string{"switchover", "--candidate", n.Name, "--force"}, flags...)...)
		c.must(err)
		return out, code
	}
	if out, code := switchover(); code == 0 || !strings.Contains(out, "logical slot feed") {
		c.t.Fatalf("exit status %d: %s", code, out)
	}
	if out, code := switchover("--allow-slot-loss"); code != 0 {
		c.t.Fatalf("exit status %d: %s", code, out)
	}
	c.awaitCtlOutput(leader.Name+" still has the logical slot feed", "list")
	c.swapRoles()
	c.awaitQuery(leader, "1", "select count(*) from pg_logical_slot_peek_changes('feed', null, null) "+
		"where data like '%not_consumed: INSERT%'")
}

func slotCannotBeCreated(c *cluster) {
	leader := c.awaitHealthy()
	c.patchConfig(leader, map[string]any{"slots": nil})
	c.patchConfig(leader, logicalSlot("reports", "absent"))
	c.awaitCtlOutput("create slot reports", "list")
	c.patchConfig(leader, map[string]any{"slots": nil})
}

func consumersWaitForStandby(c *cluster) {
	if pgtest.Major(c.t, c.PGBin) < 17 {
		c.t.Skip("synchronized_standby_slots came with PostgreSQL 17")
	}
	const list = "show synchronized_standby_slots"
	leader := c.awaitHealthy()
	c.awaitQuery(leader, c.standby(leader).Name, list)
	c.patchConfig(leader, map[string]any{"synchronous_mode": true})
	c.awaitCtlOutput("Sync Standby", "list")
	leader, former := c.swapRoles()
	c.awaitQuery(leader, former.Name, list)
	c.mustDo(former.Stop)
	c.awaitQuery(leader, "", list)
}

// TestCopyOfATwoPhaseSlot lets a consumer turn on the flag two_phase after the slot was copied, as
// a subscription does when its tables are in step.
func TestCopyOfATwoPhaseSlot(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	pgtest.RunAll(t, func(t *testing.T, binDir string) {
		if pgtest.Major(t, binDir) < 15 {
			return // the flag cannot change
		}
		logical := parameters(map[string]any{"wal_level": "logical"})
		c := startCluster(t, testcluster.Options{PGBin: binDir, Nodes: 2, Dynamic: logical})
		leader := c.awaitHealthy()
		c.query(leader, "select pg_create_logical_replication_slot('feed', 'pgoutput')")
		slot := map[string]any{"type": "logical", "database": "postgres", "plugin": "pgoutput"}
		c.patchConfig(leader, map[string]any{"slots": map[string]any{"feed": slot}})
		c.consumeUntil(leader, "feed", countSlot("feed"))
		c.query(leader, "create publication feed")
		c.query(leader, "select count(*) from pg_logical_slot_peek_binary_changes('feed', null, null, "+
			"'proto_version', '3', 'publication_names', 'feed', 'two_phase', 'on')")
		c.awaitQuery(c.standby(leader), "1", countSlot("feed")+" and two_phase")
	})
}

// TestCopyOfAnIdleFailoverSlot has a consumer that reads nothing until after a switchover.
// PostgreSQL alone never finishes the copy of such a slot.
func TestCopyOfAnIdleFailoverSlot(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	pgtest.RunAll(t, func(t *testing.T, binDir string) {
		flag, isCopy := "", countSlot("feed")
		if pgtest.Major(t, binDir) >= 17 {
			flag, isCopy = ", failover => true", isCopy+" and synced"
		}
		options := testcluster.Options{PGBin: binDir, Nodes: 2, Config: withArchive}
		c := startCluster(t, options)
		leader := c.awaitHealthy()
		c.query(leader, "create table orders (id int)")
		c.query(leader, "select pg_create_logical_replication_slot('feed', 'test_decoding'"+flag+")")
		c.query(leader, "insert into orders values (1)")
		c.writeAndAwait(leader, "past_the_slot", c.standby(leader))
		c.patchConfig(leader, logicalSlot("feed", "postgres"))
		c.awaitQuery(c.standby(leader), "1", isCopy)
		leader, _ = c.swapRoles()
		c.query(leader, "insert into orders values (2)")
		c.awaitQuery(leader, "2",
			"select count(*) from pg_logical_slot_peek_changes('feed', null, null) where data like '%orders: INSERT%'")
	})
}

// TestLostSlotStaysLostAfterAWipe promotes a standby without a copy of the slot, after the store
// has lost /status. A new slot would let the consumer skip changes without noticing.
func TestLostSlotStaysLostAfterAWipe(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	dynamic := shortTimeouts()
	dynamic["postgresql"] = map[string]any{"use_slots": true, "parameters": map[string]any{"wal_level": "logical"}}
	c := startCluster(t, testcluster.Options{Nodes: 2, Dynamic: dynamic})
	leader := c.awaitHealthy()
	standby := c.standby(leader)
	c.setTags(standby, map[string]any{"nofailover": true}) // it gets no copy
	c.patchConfig(leader, logicalSlot("feed", "postgres"))
	c.awaitSlotInStatus("feed")
	c.patchConfig(leader, parameters(map[string]any{"work_mem": "7MB"}))
	c.awaitQuery(standby, "7MB", "show work_mem") // so it has read that /status

	c.mustDo(leader.KillHost)
	c.mustDo(func(ctx context.Context) error { return c.Store.Kill(ctx) })
	c.must(c.Store.Wipe())
	c.mustDo(c.Store.Start)
	c.setTags(standby, nil)
	c.awaitNewLeader(leader)

	c.awaitSlotInStatus("lost:feed")
	if slots := c.query(standby, countSlot("feed")); slots != "0" {
		t.Errorf("%s has created the slot again", standby.Name)
	}

	c.patchConfig(standby, map[string]any{"slots": nil}) // the remedy of slot-missing
	c.awaitStatusKey("/status forgets the slot", func(status string) bool { return !strings.Contains(status, "feed") })
	c.patchConfig(standby, logicalSlot("feed", "postgres"))
	c.awaitQuery(standby, "1", countSlot("feed"))
}

func (c *cluster) awaitSlotInStatus(entry string) {
	c.t.Helper()
	quoted := `"` + entry + `"`
	c.awaitStatusKey("/status names "+entry, func(status string) bool { return strings.Contains(status, quoted) })
}

func (c *cluster) awaitStatusKey(what string, holds func(status string) bool) {
	c.t.Helper()
	eventually(c.t, what, func() (bool, string) {
		kv, err := c.Store.Get(c.t.Context(), c.Key("status"))
		if kv == nil {
			return false, fmt.Sprint("no key: ", err)
		}
		return holds(string(kv.Value)), string(kv.Value)
	})
}
