//go:build linux

package e2e

import (
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// TestSetupLogicalSlots follows a slot that its consumer has made, as Debezium and Patroni do.
func TestSetupLogicalSlots(t *testing.T) {
	longForm(t)
	pgtest.RunAll(t, func(t *testing.T, binDir string) {
		c := startCluster(t, testcluster.Options{PGBin: binDir, Nodes: 2, Config: archiving})
		c.tell([]chapter{
			{"the slot is adopted, copied and advanced", foreignSlotIsAdopted},
			{"a switchover would lose it", switchoverWouldLoseSlot},
			{"a slot cannot be created", slotCannotBeCreated},
			{"consumers wait for the synchronous standby", consumersWaitForStandby},
		})
	})
}

func foreignSlotIsAdopted(c *cluster) {
	leader := c.healthy()
	c.query(leader, "select pg_create_logical_replication_slot('feed', 'test_decoding')")
	c.patch(leader, logicalSlot("feed", "postgres"))
	c.consumeUntil(leader, "feed", countSlot("feed"))
	leader, _ = c.swap()
	promoted := c.query(leader, "select pg_current_wal_lsn()::text")
	c.arrives(leader, "after_the_switchover")
	c.consumeUntil(leader, "feed", countSlot("feed")+" and confirmed_flush_lsn > '"+promoted+"'")
}

func switchoverWouldLoseSlot(c *cluster) {
	leader := c.healthy()
	n := c.standby(leader)
	c.arrives(leader, "not_consumed")
	c.query(leader, "checkpoint")
	c.arrives(leader, "checkpointed", n)
	c.query(n, "checkpoint") // no new copy begins while the consumer is behind this point
	c.tag(n, map[string]any{"nofailover": true})
	c.yields(n, "0", countSlot("feed"))
	c.tag(n, nil)
	c.prints(n.Name+" has no copy of the logical slots feed", "list")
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
	c.prints(leader.Name+" still has the logical slot feed", "list")
	c.swap()
	c.yields(leader, "1",
		"select count(*) from pg_logical_slot_peek_changes('feed', null, null) where data like '%not_consumed: INSERT%'")
}

func slotCannotBeCreated(c *cluster) {
	leader := c.healthy()
	c.patch(leader, map[string]any{"slots": nil})
	c.patch(leader, logicalSlot("reports", "absent"))
	c.prints("create slot reports", "list")
	c.patch(leader, map[string]any{"slots": nil})
}

func consumersWaitForStandby(c *cluster) {
	if pgtest.Major(c.t, c.PGBin) < 17 {
		c.t.Skip("synchronized_standby_slots came with PostgreSQL 17")
	}
	const list = "show synchronized_standby_slots"
	leader := c.healthy()
	c.yields(leader, c.standby(leader).Name, list)
	c.patch(leader, map[string]any{"synchronous_mode": true})
	c.prints("Sync Standby", "list")
	leader, former := c.swap()
	c.yields(leader, former.Name, list)
	c.step(former.Stop)
	c.yields(leader, "", list)
}
