package instance

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

// keptSession returns a function that runs statements in one session, which outlasts a lock.
func (n *node) keptSession() func(sql string) {
	conn, err := n.localConn.Connect(n.t.Context(), session.NoTimeout)
	if err != nil {
		n.t.Fatal(err)
	}
	n.t.Cleanup(func() { sqlresult.Close(conn) })
	return func(sql string) {
		n.t.Helper()
		ctx, cancel := testContext()
		defer cancel()
		if err := conn.Exec(ctx, sql); err != nil {
			n.t.Fatalf("%s: %v", sql, err)
		}
	}
}

// awaitInTime waits until ok returns true. Like an agent's observation, each call has a deadline.
func (n *node) awaitInTime(what string, ok func(context.Context) bool) {
	n.t.Helper()
	all, cancel := testContext()
	defer cancel()
	for pause := (proc.Backoff{Next: 50 * time.Millisecond, Limit: 50 * time.Millisecond}); pause.Wait(all, nil); {
		ctx, cancel := context.WithTimeout(all, 2*time.Second)
		isDone := ok(ctx)
		if cancel(); isDone {
			return
		}
	}
	n.t.Fatalf("%s: never saw: %s", n.cfg.Name, what)
}

// TestCatalogLockOfALostPrimary: a standby that the lock blocks reports the exact end of its WAL,
// also after a restart, and can be promoted. Another one follows it without a login.
//
//tier:newest
func TestCatalogLockOfALostPrimary(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	b, c := standbyOf(t, a, "b"), standbyOf(t, a, "c")
	locker, writer := a.keptSession(), a.keptSession()
	writer("CREATE TABLE public.t (i int); INSERT INTO public.t VALUES (1)")
	a.eventually("the agent's session", func(o postgres.Observation) bool { return o.SQL != nil })
	c.awaitStreaming()
	locker("BEGIN; LOCK pg_db_role_setting") // blocks only logins
	writer("INSERT INTO public.t VALUES (2)")
	flushed := a.observe().SQL.Flush
	c.eventually("the lock", func(o postgres.Observation) bool { return o.SQL != nil && o.SQL.Replayed >= flushed })
	c.mustRun(postgres.Task{Kind: postgres.TaskFollow})
	c.eventually("no stream", func(o postgres.Observation) bool { return o.SQL != nil && o.SQL.Receiver == nil })

	var end postgres.Position
	isLocked := func(ctx context.Context) bool {
		o := b.Observe(ctx)
		if isUnopened(o) {
			end = o.Unopened.Position()
		}
		return isUnopened(o)
	}
	locker("LOCK pg_authid; SELECT pg_switch_wal()") // blocks the agent's query too
	b.awaitInTime("a position", isLocked)
	a.mustRun(postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopImmediate})
	b.mustRun(postgres.Task{Kind: postgres.TaskStop})
	b.mustRun(postgres.Task{Kind: postgres.TaskStart})
	b.awaitInTime("a position after a restart", isLocked)
	b.mustRun(postgres.Task{Kind: postgres.TaskPromote, Timeline: 2, End: end.LSN})
	if h, err := b.data.ReadHistory(2); err != nil || h[0].LSN != end.LSN {
		t.Errorf("it reported %s, and was promoted at %+v: %v", end, h, err)
	}
	c.mustRun(postgres.Task{Kind: postgres.TaskFollow, Upstream: b.upstream()})
	b.sql("CHECKPOINT")
	if got := c.sql("SELECT count(*) FROM public.t"); got != "2" {
		t.Errorf("%s rows of 2", got)
	}
}

// TestReloadsWaitOnceForABlockedLogin: a promotion in strict mode needs two reloads within the ttl.
func TestReloadsWaitOnceForABlockedLogin(t *testing.T) {
	cfg := testConfig(t, needServer(t), "a")
	a := newPrimary(t, cfg)
	locker := a.keptSession()
	locker("BEGIN; LOCK pg_db_role_setting") // blocks only logins, whose backends stay
	reload := func() {
		a.ReloadNext()
		if reloaded, err := a.Reconfigure(t.Context(), cfg.Settings); !reloaded || err != nil {
			t.Fatalf("reloaded: %t, %v", reloaded, err)
		}
	}
	const logins = "(SELECT count(*)::text FROM pg_locks WHERE NOT granted)"
	reload()
	locker("SELECT set_config('test.logins', " + logins + ", true)")
	reload()
	locker("DO $$ BEGIN ASSERT " + logins + " = nullif(current_setting('test.logins'), '0'); END $$; COMMIT")
}

// TestCatalogLocksInTheWAL: only a catalog's lock counts, and only until its transaction ends. So a
// standby that is merely slow does not count as locked.
//
//tier:newest
func TestCatalogLocksInTheWAL(t *testing.T) {
	cfg := testConfig(t, needServer(t), "a")
	cfg.Settings.Parameters["wal_level"] = "logical" // a subtransaction's first record names its parent
	a := newPrimary(t, cfg)
	b, locker := standbyOf(t, a, "b"), a.keptSession()
	a.sql("CREATE TABLE public.t (i int); CREATE TABLE public.other (i int)")
	scan := datadir.SnapshotScan{IsOpen: true}
	for _, step := range []struct {
		sql      string
		isLocked bool
	}{
		{"BEGIN; LOCK public.other", false},
		{"LOCK pg_largeobject", true},
		{"CHECKPOINT", true},
		{"COMMIT", false},
		{"BEGIN; LOCK pg_largeobject", true},
		{"ROLLBACK", false},
		{"BEGIN; SAVEPOINT s; LOCK pg_largeobject", true},
		{"COMMIT; CHECKPOINT", false},
	} {
		locker(step.sql)
		a.sql("INSERT INTO public.t VALUES (1)")
		flushed := a.observe().SQL.Flush
		b.eventually("the row", func(o postgres.Observation) bool { return o.SQL != nil && o.SQL.Replayed >= flushed })
		if step.sql == "CHECKPOINT" {
			b.sql(step.sql) // the scan begins again, after the record that took the lock
		}
		end, err := b.data.EndIfBlocked(t.Context(), &scan)
		if err != nil || step.isLocked && end.LSN < flushed || !step.isLocked && end.LSN != 0 {
			t.Errorf("after %s: the end is %s, with WAL up to %s: %v", step.sql, end, flushed, err)
		}
	}
}

// TestCatalogLockOnADelayedStandby: a lock counts from when the delayed replay takes it, until the
// replay releases it.
//
//tier:newest
func TestCatalogLockOnADelayedStandby(t *testing.T) {
	cfg := testConfig(t, needServer(t), "a")
	cfg.Settings.Parameters["autovacuum"] = "off" // no other commits
	a := newPrimary(t, cfg)
	b, locker := standbyOf(t, a, "b"), a.keptSession()
	locker("SELECT pg_replication_origin_create('o')")
	locker("SELECT pg_replication_origin_session_setup('o')") // its commit records have a longer header
	isLocked := func(delay time.Duration) bool {
		end, err := b.data.EndIfBlocked(t.Context(), &datadir.SnapshotScan{IsOpen: true, Delay: delay})
		b.must(err)
		return end.LSN != 0
	}
	locker("BEGIN; LOCK pg_largeobject; CREATE TABLE public.t (); COMMIT")
	b.awaitResult("SELECT count(*) FROM public.t", "0")
	if early, late := isLocked(time.Hour), isLocked(time.Microsecond); early || late {
		t.Errorf("locked while an earlier commit is delayed: %v; after the delay: %v", early, late)
	}
	a.sql("CHECKPOINT")
	locker("BEGIN; LOCK pg_largeobject; INSERT INTO public.t DEFAULT VALUES; COMMIT")
	b.awaitResult("SELECT count(*) FROM public.t", "1")
	b.sql("CHECKPOINT") // the scan begins after the earlier commits
	if !isLocked(time.Hour) {
		t.Error("not locked while the commit that releases the lock is delayed")
	}
}

// TestCatalogLockAndAHangingArchive: the standby has a position, and gets to its upstream without a
// restart. An older prepared transaction then keeps the lock alive, until the finding's remedy.
func TestCatalogLockAndAHangingArchive(t *testing.T) {
	cfg := testConfig(t, needServer(t), "a")
	cfg.Settings.Parameters["max_prepared_transactions"] = "1"
	a := newPrimary(t, cfg)
	cfg = testConfig(t, cfg.BinDir, "b")
	cfg.Settings.Parameters["max_prepared_transactions"] = "1"
	cfg.Settings.RecoveryConf = map[string]string{"restore_command": "test -e hang && sleep 600; false"}
	b := newNode(t, cfg)
	b.mustRun(postgres.Task{Kind: postgres.TaskClone, Upstream: a.upstream()})
	b.follow(a)
	a.sql("BEGIN; CREATE TABLE public.t (); PREPARE TRANSACTION 'older'")
	a.eventually("the agent's session", func(o postgres.Observation) bool { return o.SQL != nil })
	a.keptSession()("BEGIN; LOCK pg_db_role_setting; CHECKPOINT") // blocks only logins
	end := a.observe().SQL.Flush
	b.eventually("the lock", func(o postgres.Observation) bool { return o.SQL != nil && o.SQL.Replayed >= end })
	b.must(os.WriteFile(filepath.Join(cfg.DataDir, "hang"), nil, 0o600))
	a.mustRun(postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopImmediate})
	b.awaitInTime("restore_command", func(context.Context) bool {
		return b.runningRestoreCommand(b.server.Running()) != nil
	})
	b.observer.Close() // a new agent has no session
	isLockedAtEnd := func(ctx context.Context) bool {
		o := b.Observe(ctx)
		return isUnopened(o) && o.Unopened.Replayed >= end
	}
	b.awaitInTime("a position", isLockedAtEnd)

	a.mustRun(postgres.Task{Kind: postgres.TaskStart})
	a.mustRun(postgres.Task{Kind: postgres.TaskPromote})
	a.sql("CHECKPOINT")
	b.mustRun(postgres.Task{Kind: postgres.TaskFollow, Upstream: a.upstream()})
	b.mustRun(postgres.Task{Kind: postgres.TaskSkipArchive, Upstream: a.upstream()})
	a.awaitResult("SELECT replay_lsn >= pg_current_wal_flush_lsn() FROM pg_stat_replication", "t")
	end = a.observe().SQL.Flush
	b.awaitInTime("the lock on the new timeline", isLockedAtEnd)
	a.sql("COMMIT PREPARED 'older'")
	a.sql("CHECKPOINT")
	b.awaitResult("SELECT count(*) FROM public.t", "0")
}
