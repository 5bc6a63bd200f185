//go:build linux

package e2e

import (
	"context"
	"errors"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/fault"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// TestCrashWithLongRecovery kills a leader that has 70 MB of WAL since its last checkpoint.
//
//evidence:c8
func TestCrashWithLongRecovery(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts agents, PostgreSQL and etcd: takes a while")
	}
	startForLongRecovery(t, 2).runPhases([]phase{
		{"the standby cannot replay the missing WAL", recoversInPlace},
		{"the standby fetches the missing WAL", fetchesAfterCrash},
		{"the WAL ends within a record", fetchesUpToUnfinishedRecord},
		{"all processes get SIGTERM", fetchesAfterSIGTERM},
	})
}

// TestStrictCrashWithLongRecovery needs a third member, which confirms the successor's commits.
func TestStrictCrashWithLongRecovery(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	c := startForLongRecovery(t, 3)
	c.patchConfig(c.awaitHealthy(), map[string]any{"synchronous_mode": true, "synchronous_mode_strict": true})
	eventually(t, "a synchronous standby", func() (bool, string) {
		out := c.ctl("list")
		return strings.Contains(out, "Sync Standby"), out
	})
	handsOverAfterCrash(c)
}

// TestCrashBesideACascade has a leader with the slot of a member that streams from the standby.
func TestCrashBesideACascade(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	c := startForLongRecovery(t, 3)
	old, _ := c.prepareLongRecovery("before_the_cascade")
	relay, last := old.Others()[0], old.Others()[1]
	c.setTags(last, map[string]any{"replicatefrom": relay.Name})
	c.awaitStreamsTo(relay, last)
	c.writeUnsent(old, "fetched")
	c.must(old.KillPostmaster())
	c.awaitNewLeader(old)
	c.awaitRow(last, "fetched")
}

func startForLongRecovery(t *testing.T, nodes int) *cluster {
	c := startCluster(t, testcluster.Options{Nodes: nodes})
	c.allowLongRecovery()
	return c
}

// allowLongRecovery keeps checkpoints away, and gives a busy machine time for a fetch of WAL.
func (c *cluster) allowLongRecovery() {
	c.patchConfig(c.awaitHealthy(), map[string]any{
		"tanist":     map[string]any{"handover_timeout": 30},
		"postgresql": map[string]any{"parameters": map[string]any{"max_wal_size": "1GB", "autovacuum": "off"}},
	})
}

// prepareLongRecovery writes the WAL and then a table, and waits until the standby has both.
func (c *cluster) prepareLongRecovery(table string) (leader, standby *testcluster.Node) {
	leader = c.awaitHealthy()
	c.awaitQuery(leader, "1GB", "show max_wal_size")
	c.query(leader, "select count(pg_logical_emit_message(true, 'x', repeat('x', 1 << 20))) "+
		"from generate_series(1, 70)")
	c.checkReplication(leader, table)
	return leader, c.standby(leader)
}

// writeUnsent commits a table that no standby gets.
func (c *cluster) writeUnsent(leader *testcluster.Node, table string) {
	if found, err := leader.FreezeBackends("walsender"); found == 0 || err != nil {
		c.t.Fatalf("froze %d WAL senders: %v", found, err)
	}
	c.query(leader, "create table "+table+" as select 42 as answer")
}

func recoversInPlace(c *cluster) {
	leader, standby := c.prepareLongRecovery("before_the_first_crash")
	c.query(standby, "select pg_wal_replay_pause()")
	c.writeUnsent(leader, "not_sent")
	c.must(leader.KillPostmaster())
	c.awaitLogLine(leader, "starting primary after failure; no handover: ")
	c.query(standby, "select pg_wal_replay_resume()")
	c.awaitRow(standby, "not_sent")
	if now := c.awaitHealthy(); now != leader {
		c.t.Errorf("%s leads, it was %s", now.Name, leader.Name)
	}
}

func fetchesAfterCrash(c *cluster) {
	old, _ := c.prepareLongRecovery("before_the_fetch")
	c.writeUnsent(old, "fetched")
	// A transaction whose WAL is still in memory leaves such a file, and the successor reuses its
	// number for another table.
	table := filepath.Join(old.DataDir, c.query(old, "select pg_relation_filepath('pg_class')"))
	leftover := filepath.Join(filepath.Dir(table), "999999")
	c.must(os.Link(table, leftover))
	c.must(old.KillPostmaster())
	c.checkFetched(old, "fetched")
	if _, err := os.Stat(leftover); !errors.Is(err, fs.ErrNotExist) {
		c.t.Errorf("%s has rejoined with a file that no WAL describes (%v)", old.Name, err)
	}
	for _, path := range []string{"/wal?from=0/1000000", "/wal?from=0/1000000&token=guess"} {
		if code, reply, err := old.REST(c.t.Context(), http.MethodGet, path, nil); code != http.StatusConflict {
			c.t.Errorf("GET %s: %d, %.80q, %v", path, code, reply, err)
		}
	}
}

// nearlyFillSegment writes WAL until about 200 kB before the end of a segment.
func (c *cluster) nearlyFillSegment(leader *testcluster.Node) {
	c.query(leader, "select pg_switch_wal()")
	c.query(leader, "select pg_logical_emit_message(true, 'x', repeat('x', (16 << 20) - 250000))")
	c.awaitQuery(leader, "true", "select bool_and(replay_lsn = pg_current_wal_flush_lsn()) from pg_stat_replication")
}

// writeUnfinishedRecord leaves only the first pages of a record of 300 kB on the leader's disk, as
// a busy server does.
func (c *cluster) writeUnfinishedRecord(leader *testcluster.Node) {
	const (
		// Nothing flushes the last page of a transaction that has no ID, and fails.
		write = "do $$ begin perform pg_logical_emit_message(false, 'x', repeat('x', 300000)); raise 'undone'; end $$"
		isCut = "select (pg_walfile_name_offset(pg_current_wal_flush_lsn())).file_offset % 8192 = 0 " +
			"and pg_current_wal_insert_lsn() - pg_current_wal_flush_lsn() between 1 and 8192"
	)
	if found, err := leader.FreezeBackends("background writer"); found == 0 || err != nil {
		c.t.Fatalf("froze %d background writers: %v", found, err)
	}
	eventually(c.t, "WAL that ends within a record", func() (bool, string) {
		if c.query(leader, "select pg_current_wal_insert_lsn() = pg_current_wal_flush_lsn()") == "true" {
			ctx, cancel := c.ctx()
			defer cancel()
			if _, err := c.SQL(ctx, leader, write); !strings.Contains(errText(err), "undone") {
				c.t.Fatalf("%s: %v", write, err)
			}
		}
		return c.query(leader, isCut) == "true", "the WAL writer has not flushed the first pages"
	})
}

func fetchesUpToUnfinishedRecord(c *cluster) {
	old, _ := c.prepareLongRecovery("before_the_unfinished_record")
	c.nearlyFillSegment(old)
	c.writeUnsent(old, "finished")
	c.writeUnfinishedRecord(old)
	c.must(old.KillPostmaster())
	c.checkFetched(old, "finished")
}

// TestCrashWithinARecord crashes a leader whose standbys have the first pages of a record. The one
// that is not promoted must follow a timeline that begins before them.
//
//evidence:c8 may-skip
func TestCrashWithinARecord(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	c := startForLongRecovery(t, 3)
	old, _ := c.prepareLongRecovery("finished")
	c.nearlyFillSegment(old)
	c.writeUnfinishedRecord(old)
	c.awaitQuery(old, "2", "select count(*) from pg_stat_replication where flush_lsn = pg_current_wal_flush_lsn()")
	c.must(old.KillPostmaster())
	leader := c.awaitNewLeader(old)
	c.awaitHealthy()
	c.checkReplication(leader, "after_the_hand_over")
}

// checkFetched waits until the other member leads with the table, and old follows it.
func (c *cluster) checkFetched(old *testcluster.Node, table string) {
	leader := c.awaitNewLeader(old)
	c.awaitRow(leader, table)
	c.awaitLogLine(leader, "fetched the last WAL")
	c.must(fault.StartAgents(old))
	c.awaitHealthy()
	c.checkReplication(leader, "after_"+table)
}

// fetchesAfterSIGTERM ends the WAL sender, so the standby does not stream the shutdown checkpoint.
func fetchesAfterSIGTERM(c *cluster) {
	old := c.awaitHealthy()
	c.query(old, "create table terminated as select 42 as answer")
	old.SignalAll(syscall.SIGTERM)
	c.mustDo(func(ctx context.Context) error { _, err := old.Exit(ctx); return err })
	if strings.Contains(old.Log(), "no standby has all WAL") {
		c.t.Fatalf("%s has not handed over", old.Name)
	}
	c.checkFetched(old, "terminated")
}

func handsOverAfterCrash(c *cluster) {
	old, _ := c.prepareLongRecovery("before_the_second_crash")
	c.must(old.KillPostmaster())
	leader := c.awaitNewLeader(old)
	c.awaitRow(leader, "before_the_second_crash")
	c.awaitHealthy()
	c.checkReplication(leader, "after_the_hand_over")
	if events := c.ctl("events"); !strings.Contains(events, "PostgreSQL crashed, and its recovery would replay") {
		c.t.Errorf("the events do not name the cause:\n%s", events)
	}
}

// TestUpgradeLeavesFetchOut has a standby of 0.5.0, which cannot fetch WAL.
func TestUpgradeLeavesFetchOut(t *testing.T) {
	release, err := builtPrograms(t).Replace(releaseDir(t, "7e98a92a"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(release.Remove)
	c := startForLongRecovery(t, 2)
	standby := c.standby(c.awaitHealthy())
	c.mustDo(standby.Stop)
	c.must(errors.Join(standby.Install(release), standby.Start()))
	leader, _ := c.prepareLongRecovery("before_the_crash")
	c.writeUnsent(leader, "not_sent")
	c.must(leader.KillPostmaster())
	c.awaitLogLine(leader, "(?s)its agent lacks POST /wal.*starting primary after failure")
	c.awaitRow(standby, "not_sent")
}
