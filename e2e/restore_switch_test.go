//go:build linux

package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

const ordersQuery = "select count(*) || '|' || sum(n) from orders"

// strictWithLongTTL keeps the leader through the load of a restore on each member.
func strictWithLongTTL() map[string]any {
	return map[string]any{"synchronous_mode": true, "synchronous_mode_strict": true, "ttl": 20, "retry_timeout": 8}
}

// TestRestoreToTime restores a strict cluster to a time before a dropped table, from a backup that
// is older than a failover. RESTORE_MEGABYTES sets the size of its tables, of which a quarter is
// written just before the target.
//
//evidence:restore may-skip
func TestRestoreToTime(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	for tool := range backupTools {
		t.Run(tool, func(t *testing.T) {
			t.Parallel()
			b := startBackedUp(t, tool, 3, strictWithLongTTL())
			megabytes, _ := strconv.Atoi(os.Getenv("RESTORE_MEGABYTES"))
			b.query(b.leader, "create table ballast (filler text)")
			b.addBallast(megabytes - megabytes/4)
			b.query(b.leader, "create table orders as select generate_series(1, 1000) n")
			b.query(b.leader, "create table beats (at timestamptz)")
			b.backUp()
			b.query(b.leader, "insert into orders values (1)")
			beforeFailover := b.now()
			b.query(b.leader, "insert into orders values (2)")
			b.failOver()
			b.addBallast(megabytes / 4)
			b.query(b.leader, "insert into orders values (3)")
			beforeDrop := b.now()
			b.query(b.leader, "drop table orders")
			b.query(b.leader, "alter system set lock_timeout = '77s'")

			out := b.switchData("--to", beforeDrop)
			checkContains(t, out, "last commit: 2", "Standbys that have a copy too: n")
			b.checkEverywhere("1003|500506", ordersQuery)
			b.checkEverywhere(fmt.Sprint(megabytes*1024), "select count(*) from ballast")
			b.awaitQuery(b.leader, "77s", "show lock_timeout")
			if megabytes > 0 {
				return
			}

			b.switchData("--rollback")
			b.checkEverywhere("true", "select to_regclass('orders') is null")
			checkContains(t, b.ctl("restore", "--rollback"), "Nothing to do")

			b.switchData("--to", beforeFailover)
			b.checkEverywhere("1001|500501", ordersQuery)
			b.checkArchiveAfterRestore()
		})
	}
}

// addBallast writes 1024 rows of one kilobyte per megabyte, in steps that each fit in waitTimeout.
func (b *backedUp) addBallast(megabytes int) {
	for left := megabytes; left > 0; left -= 100 {
		b.query(b.leader, fmt.Sprintf("insert into ballast select repeat('x', 990) from generate_series(1, %d)",
			min(left, 100)*1024))
	}
}

// failOver kills the leader's host, and brings it back as a standby.
func (b *backedUp) failOver() {
	old := b.leader
	b.awaitQuery(old, "1", "select count(*) from pg_stat_replication where sync_state = 'sync'")
	b.mustDo(old.KillHost)
	b.awaitNewLeader(old)
	b.must(old.Start())
	b.leader = b.awaitHealthy()
}

// switchData runs tanistctl restore, and logs for how long no commit was acknowledged.
func (b *backedUp) switchData(args ...string) string {
	ctx, stop := context.WithCancel(b.t.Context())
	defer stop()
	longest := make(chan time.Duration, 1)
	go func() { longest <- b.longestWriteGap(ctx, b.leader) }()
	// Gigabytes may take longer than waitTimeout.
	out, code, err := b.Ctl(b.t.Context(), append([]string{"restore", "--force"}, args...)...)
	if b.must(err); code != 0 {
		b.t.Fatalf("restore %v: exit %d\n%s", args, code, out)
	}
	b.query(b.leader, "insert into beats values (now())")
	stop()
	b.t.Logf("restore %s: writes stopped for %v\n%s", args[0], (<-longest).Round(10*time.Millisecond), out)
	b.leader = b.awaitHealthy()
	return out
}

func (b *backedUp) longestWriteGap(ctx context.Context, n *testcluster.Node) (longest time.Duration) {
	last := time.Now()
	for ticks := time.Tick(100 * time.Millisecond); ctx.Err() == nil; <-ticks {
		if _, err := b.SQL(ctx, n, "insert into beats values (now())"); err == nil || ctx.Err() != nil {
			longest, last = max(longest, time.Since(last)), time.Now()
		}
	}
	return longest
}

// checkEverywhere checks the result of a query on each member, and that none had to be repaired.
func (b *backedUp) checkEverywhere(want, sql string) {
	b.t.Helper()
	for _, n := range b.Nodes {
		b.awaitQuery(n, want, sql)
		_, since, _ := strings.Cut(n.Log(), "start.switch-data")
		for _, rule := range []string{"empty.clone", "follow.rewind", "leader.promote-failed"} {
			if strings.Contains(since, "rule="+rule) {
				b.t.Errorf("%s has needed %s after a switch", n.Name, rule)
			}
		}
	}
}

// checkArchiveAfterRestore restores the old backup across the new timelines, and then a new one.
func (b *backedUp) checkArchiveAfterRestore() {
	b.query(b.leader, "insert into orders values (4)")
	b.archive("restored")
	b.ctl("restore", "--verify")
	b.backUp()
	b.query(b.leader, "select pg_create_restore_point('it''s here')")
	b.query(b.leader, "truncate orders")
	b.switchData("--to", "name:it's here")
	b.checkEverywhere("1002|500505", ordersQuery)

	b.ctl("restore", "--finish", "--force")
	b.checkNoCopyIsLeft()
	b.checkNoFormerDataAreLeft()
	b.checkCtlFails("the last restore is finished", "restore", "--rollback", "--force")
}

func (b *backedUp) checkNoFormerDataAreLeft() {
	b.t.Helper()
	for _, n := range b.Nodes {
		if former, _ := filepath.Glob(n.DataDir + ".before-*"); len(former) > 0 {
			b.t.Errorf("%v was not deleted", former)
		}
	}
}

// TestRestoreAndRollBack is the short form that each commit must pass. The operator first declines.
// The archive hangs from the moment that the copies are ready, which must not delay the commits.
//
//evidence:restore
func TestRestoreAndRollBack(t *testing.T) {
	t.Parallel()
	b := startBackedUp(t, "custom", 2, strictWithLongTTL())
	b.query(b.leader, "create table beats (at timestamptz)")
	b.backUp()
	b.query(b.leader, "create table orders as select generate_series(1, 1000) n")
	beforeDrop := b.now()
	b.query(b.leader, "drop table orders")
	outdated := b.outdatePassword(b.leader)

	b.checkCtlFails("discard all later commits?", "restore", "--to", beforeDrop)
	b.checkNoCopyIsLeft()
	hang, err := b.WriteFile("hang", "")
	b.must(err)
	b.switchData("--to", beforeDrop)
	b.checkEverywhere("1000|500500", ordersQuery)
	// A standby that starts from an older checkpoint replays all WAL since then before it streams.
	if timeline := b.query(b.standby(b.leader), "select timeline_id from pg_control_checkpoint()"); timeline == "1" {
		t.Error("the standby has started from a checkpoint before the target")
	}
	b.must(os.Remove(hang))
	b.switchData("--rollback")
	b.checkEverywhere("true", "select to_regclass('orders') is null")
	b.checkPasswordRenewed(b.leader, outdated)
	b.ctl("restore", "--finish", "--force")
	b.checkNoFormerDataAreLeft()
}

const replicatorPassword = "select rolpassword from pg_authid where rolname = 'replicator'"

// outdatePassword leaves the data with another replication password than the members' files, as a
// later change of the password would. It returns the hash.
func (c *cluster) outdatePassword(primary *testcluster.Node) string {
	c.query(primary, "alter role replicator password 'outdated'")
	c.query(primary, "alter system set password_encryption = md5") // the role must keep SCRAM all the same
	return c.query(primary, replicatorPassword)
}

func (c *cluster) checkPasswordRenewed(primary *testcluster.Node, outdated string) {
	if hash := c.query(primary, replicatorPassword); hash == outdated || !strings.HasPrefix(hash, "SCRAM") {
		c.t.Errorf("after the rollback the replication password is %s; before it was %s", hash, outdated)
	}
}

// TestRestoreToTheEndOfASegment stops at a segment switch, so that the new timeline has no part of
// an old segment.
//
//evidence:restore may-skip
func TestRestoreToTheEndOfASegment(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	b := startBackedUp(t, "custom", 2, strictWithLongTTL())
	b.query(b.leader, "create table beats (at timestamptz)")
	b.backUp()
	b.query(b.leader, "create table orders with (autovacuum_enabled = off) as select 1 n")
	lsn, _, _ := strings.Cut(b.query(b.leader, "select pg_current_wal_insert_lsn()::text, pg_switch_wal()::text"), "|")
	b.query(b.leader, "drop table orders")
	checkContains(t, b.switchData("--to", lsn), "000000 on timeline 1", "Standbys that have a copy too: n")
	b.checkEverywhere("1|1", ordersQuery)
}

// TestRestoreWithoutData restores a cluster of which only the DCS and the backup are left. The
// backup has an older replication password.
//
//evidence:restore may-skip
func TestRestoreWithoutData(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	for _, tool := range []string{"pgbackrest", "barman"} {
		t.Run(tool, func(t *testing.T) {
			t.Parallel()
			startBackedUp(t, tool, 2, nil).checkRestoreWithoutData()
		})
	}
}

func (b *backedUp) loseAllData() {
	for _, n := range b.Nodes {
		b.mustDo(n.KillHost)
		b.must(os.RemoveAll(n.DataDir))
	}
	b.must(b.StartAll())
	eventually(b.t, "explain names the command", func() (bool, string) {
		out, _, _ := b.Ctl(b.t.Context(), "explain")
		return strings.Count(out, "tanistctl restore --to latest") >= len(b.Nodes), out
	})
}

func (b *backedUp) checkRestoreWithoutData() {
	b.backUp()
	b.query(b.leader, "create table orders as select generate_series(1, 1000) n")
	b.query(b.leader, "alter role replicator nologin")
	b.archive("last")
	b.loseAllData()
	checkContains(b.t, b.ctl("restore", "--to", "latest", "--force"), "Standbys that will be cloned: n2")
	b.awaitHealthy()
	for _, n := range b.Nodes {
		b.awaitQuery(n, "1000|500500", ordersQuery)
	}
}

// TestRollbackOfTwoRestores restores again because the first target was wrong, and then returns to
// the original data.
//
//evidence:restore may-skip
func TestRollbackOfTwoRestores(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	b := startBackedUp(t, "custom", 2, strictWithLongTTL())
	b.query(b.leader, "create table beats (at timestamptz)")
	b.backUp()
	b.query(b.leader, "create table orders as select 1 n")
	early := b.now()
	b.query(b.leader, "insert into orders values (2)")
	late := b.now()
	b.query(b.leader, "insert into orders values (3)")

	b.switchData("--to", late)
	plan := b.switchData("--to", early)
	checkContains(t, plan, "the copy has none of the commits")
	_, advice, _ := strings.Cut(plan, "--rollback --before ")
	first, _, _ := strings.Cut(advice, " ")
	b.checkEverywhere("1|1", ordersQuery)
	b.switchData("--rollback", "--before", first)
	b.checkEverywhere("3|6", ordersQuery)
	checkContains(t, b.ctl("restore", "--finish", "--force"), "will delete "+b.leader.DataDir+".before-")
	b.checkNoFormerDataAreLeft()
}

// TestRollbackToALaggingStandby loses the former leader's data directory after a restore. The
// former data of the standby lack a commit, which the operator must accept by name.
//
//evidence:restore may-skip
func TestRollbackToALaggingStandby(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	b := startBackedUp(t, "custom", 2, nil)
	standby := b.standby(b.leader)
	b.query(b.leader, "create table orders as select 1 n")
	b.backUp()
	target := b.now()
	b.awaitQuery(standby, "1|1", ordersQuery)
	b.mustDo(standby.Stop)
	b.query(b.leader, "insert into orders values (2)")
	b.ctl("restore", "--force", "--to", target, "--assume-stopped", standby.Name)
	b.must(standby.Start())
	b.awaitHealthy()
	former, _ := filepath.Glob(b.leader.DataDir + ".before-*")
	for _, path := range former {
		b.must(os.RemoveAll(path))
	}

	b.checkCtlFails("accept the loss with --member "+standby.Name, "restore", "--rollback", "--force")
	checkContains(t, b.ctl("restore", "--rollback", "--force", "--member", standby.Name), "commits in between are lost")
	if leader := b.awaitHealthy(); leader != standby {
		t.Errorf("%s is the leader", leader.Name)
	}
	b.awaitQuery(b.leader, "2|3", ordersQuery) // the archive had the commit
}
