package instance

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// failOverWithinRecord promotes b while both standbys have only the first pages of a record: up to
// the end of a segment, or of a page within it. c keeps its silent link to the old primary.
// The record's transaction runs the statements first.
func failOverWithinRecord(t *testing.T, toSegmentEnd bool, statements ...string) (b, c *node, fork postgres.LSN) {
	cfg := testConfig(t, needServer(t), "a")
	cfg.InitDB = append(cfg.InitDB, "--wal-segsize=1")
	cfg.Settings.Parameters["autovacuum"], cfg.Settings.Parameters["wal_buffers"] = "off", "64kB"
	a := newPrimary(t, cfg)
	b, c = standbyOf(t, a, "b"), standbyOf(t, a, "c")
	a.sql("SELECT pg_switch_wal()")
	a.sql("CREATE TABLE public.t ()")
	idle := func(backend string) (pid int) {
		a.eventually("an idle "+backend, func(postgres.Observation) bool {
			pid, _ = strconv.Atoi(a.sql("SELECT pid FROM pg_stat_activity WHERE wait_event_type = 'Activity' " +
				"AND backend_type = '" + backend + "'"))
			return pid != 0
		})
		return pid
	}
	freeze := func(pid int) {
		a.must(unix.Kill(pid, unix.SIGSTOP))
		t.Cleanup(func() { _ = unix.Kill(pid, unix.SIGCONT) })
	}
	// A full segment is flushed at once, and the WAL writer flushes full pages. It would flush the
	// rest for the background writer, or at the end of the transaction.
	session, walWriter, size := a.client("BEGIN"), idle("walwriter"), 1<<19
	if freeze(idle("background writer")); toSegmentEnd {
		size = 3 << 19
		freeze(walWriter)
	}
	for _, sql := range statements {
		a.must(session.Exec(t.Context(), sql))
	}
	a.must(session.Exec(t.Context(), fmt.Sprintf("SELECT pg_logical_emit_message(true, 'x', repeat('x', %d))", size)))
	for _, n := range []*node{b, c} {
		n.eventually("the first pages of the record", func(o postgres.Observation) bool {
			a.must(a.server.Running().Signal(unix.SIGHUP)) // wakes the WAL writer and the senders
			s := o.SQL
			return s != nil && s.AwaitsWAL && s.Received > s.Replayed+1<<18 &&
				(!toSegmentEnd || s.Received%(1<<20) == 0)
		})
	}
	freeze(walWriter)
	b.mustRun(postgres.Task{Kind: postgres.TaskPromote, Timeline: 3}) // skips a number
	b.sql("INSERT INTO public.t DEFAULT VALUES")
	return b, c, b.data.Target().History[0].LSN
}

//tier:newest
func TestStandbyWithARecordUpToTheEndOfASegment(t *testing.T) {
	b, c, fork := failOverWithinRecord(t, true)
	if at := b.observe().DroppedRecord; at != 0 {
		t.Errorf("a WAL switch would let the standby stream beyond the gap at %s", at)
	}
	compare := postgres.Task{Kind: postgres.TaskLineage, Upstream: b.upstream()}
	if at := c.mustRun(compare).Lineage.RestartAt; at != fork {
		t.Errorf("a restart is needed at %s, want %s", at, fork)
	}

	// Without the restart, as in maintenance mode, it gets the history and none of the WAL.
	c.mustRun(postgres.Task{Kind: postgres.TaskFollow, Upstream: b.upstream()})
	c.eventually("the new history", func(o postgres.Observation) bool { return o.Target != nil })
	claimed := postgres.Position{Timeline: 3, LSN: fork - fork%(1<<20) + 1<<20}
	if got, err := c.data.CheckBacklog(fork, claimed); err != nil || !got.IsMissing || got.Timeline != 1 {
		t.Errorf("the backlog up to %s: %+v, %v", claimed, got, err)
	}
	for range 20 { // most versions show the receiver only for a moment after each wake-up
		c.sql("SELECT pg_reload_conf()")
		if s := c.observe().SQL; s != nil && s.Timeline != 1 {
			t.Fatalf("it reports %s, and has no WAL of that timeline", s.Position())
		}
	}

	c.mustRun(postgres.Task{Kind: postgres.TaskStop})
	c.mustRun(compare)
	// It does not stream as long as pg_wal cannot be prepared.
	obstacle := c.data.HistoryPath(3)
	c.must(os.RemoveAll(obstacle))
	c.must(os.MkdirAll(obstacle+"/x", 0o700))
	for range 2 {
		_, err := c.tryRun(postgres.Task{Kind: postgres.TaskStart, Upstream: b.upstream()})
		if err == nil || !strings.Contains(err.Error(), "unfinished last WAL record") {
			t.Fatalf("the start: %v", err)
		}
	}
	c.must(os.RemoveAll(obstacle))
	c.follow(b)
	c.awaitResult("SELECT count(*) FROM public.t", "1")
	if at := c.mustRun(compare).Lineage.RestartAt; at != 0 {
		t.Errorf("another restart is needed at %s", at)
	}
}

// The new leader is lost before it has sent any WAL.
func TestPromotionAfterASkippedRecord(t *testing.T) {
	b, c, _ := failOverWithinRecord(t, true)
	c.mustRun(postgres.Task{Kind: postgres.TaskStop})
	c.mustRun(postgres.Task{Kind: postgres.TaskLineage, Upstream: b.upstream()})
	b.mustRun(postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopImmediate})
	c.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: b.upstream()})
	if got := c.data.Target().Timeline; got != 3 {
		t.Errorf("without its upstream, the start has prepared timeline %d", got)
	}
	c.mustRun(postgres.Task{Kind: postgres.TaskPromote, Timeline: 4})
	c.sql("INSERT INTO public.t DEFAULT VALUES")
	standbyOf(t, c, "d").awaitResult("SELECT count(*) FROM public.t", "1")
}

// A standby that learns of the new timeline from the archive receives and acknowledges its WAL, but
// still waits for the rest of the old record.
func TestStandbyWithARecordUpToTheEndOfAPage(t *testing.T) {
	b, c, fork := failOverWithinRecord(t, false)
	if l := c.mustRun(postgres.Task{Kind: postgres.TaskLineage, Upstream: b.upstream()}).Lineage; l.RestartAt != 0 {
		t.Errorf("a restart is needed at %s, although most such standbys follow without one", l.RestartAt)
	}
	c.followWithHistory(b)
	end := b.eventually("a position", func(o postgres.Observation) bool { return o.SQL != nil }).SQL.Flush
	s := c.eventually("the new WAL", func(o postgres.Observation) bool {
		return o.SQL != nil && o.SQL.AwaitsWAL && o.SQL.Timeline == 3 && o.SQL.Position().LSN >= end
	}).SQL
	t.Logf("the switch is at %s, and the replay at %s", fork, s.Replayed)
	if s.ReplayAtSwitch != (s.Replayed == fork) {
		t.Errorf("ReplayAtSwitch is %v", s.ReplayAtSwitch)
	}
	if s.ReplayAtSwitch {
		_, err := c.tryRun(postgres.Task{Kind: postgres.TaskPromote})
		if err == nil || !strings.Contains(err.Error(), "could discard") {
			t.Fatalf("a promotion without a restart: %v", err)
		}
	}
	c.mustRun(postgres.Task{Kind: postgres.TaskStop})
	c.mustRun(postgres.Task{Kind: postgres.TaskStart})
	c.mustRun(postgres.Task{Kind: postgres.TaskPromote})
	if rows := c.sql("SELECT count(*) FROM public.t"); rows != "1" {
		t.Errorf("after a restart and a promotion it has %s rows, want 1", rows)
	}
}

// The switch is cheaper than a restart, after which the standby replays all WAL since its
// restartpoint.
//
//tier:newest
func TestWALSwitchEndsTheWaitForARecord(t *testing.T) {
	b, c, fork := failOverWithinRecord(t, false)
	c.followWithHistory(b)
	o := b.eventually("a standby with the new WAL", func(o postgres.Observation) bool {
		s := o.SQL
		return s != nil && len(s.Senders) == 1 && s.Senders[0].Flush > fork && s.Senders[0].Replay >= fork
	})
	t.Logf("the switch is at %s, and the replay at %s", fork, o.SQL.Senders[0].Replay)
	if o.DroppedRecord != fork {
		t.Errorf("the dropped record is at %s, want %s", o.DroppedRecord, fork)
	}
	b.mustRun(postgres.Task{Kind: postgres.TaskSwitchWAL})
	c.awaitResult("SELECT count(*) FROM public.t", "1")
	b.eventually("the end of the record", func(o postgres.Observation) bool {
		return o.SQL != nil && o.DroppedRecord == 0
	})
}

// followWithHistory changes the upstream of a standby that has its history, as from an archive.
func (n *node) followWithHistory(up *node) {
	for _, timeline := range []postgres.Timeline{2, 3} {
		n.must(disk.Copy(up.data.HistoryPath(timeline), n.data.HistoryPath(timeline), 0o600))
	}
	n.mustRun(postgres.Task{Kind: postgres.TaskFollow, Upstream: up.upstream()})
}

// A standby that has passed the record by itself has the same files as one that waits there.
func TestPromotionSoonAfterAnUnfinishedRecord(t *testing.T) {
	b, c, _ := failOverWithinRecord(t, false)
	c.mustRun(postgres.Task{Kind: postgres.TaskFollow})
	c.eventually("no stream", func(o postgres.Observation) bool { return o.SQL != nil && o.SQL.Receiver == nil })
	c.mustRun(postgres.Task{Kind: postgres.TaskFollow, Upstream: b.upstream()})
	c.awaitResult("SELECT count(*) FROM public.t", "1")
	t.Log(c.data.HeldSwitch(c.observe().Control))
	c.mustRun(postgres.Task{Kind: postgres.TaskPromote, Timeline: 4})
}

// The WAL that releases a catalog lock has arrived, and an unfinished record keeps the standby from
// replaying it. One VACUUM FULL can leave both.
//
//tier:newest
func TestCatalogLockBeforeAnUnfinishedRecord(t *testing.T) {
	b, c, _ := failOverWithinRecord(t, false, "LOCK pg_db_role_setting") // blocks only logins
	b.sql("CHECKPOINT")
	end := b.eventually("a position", func(o postgres.Observation) bool { return o.SQL != nil }).SQL.Flush
	c.followWithHistory(b)
	c.observer.Close() // a new agent has no session
	c.awaitInTime("the new WAL", func(ctx context.Context) bool {
		o := c.Observe(ctx)
		if o.SQL != nil {
			t.Log("it has passed the record by itself")
			return o.SQL.Replayed >= end
		}
		return isUnopened(o) && o.Unopened.ReplayAtSwitch && o.Unopened.Timeline == 3 && o.Unopened.Replayed >= end
	})
	c.mustRun(postgres.Task{Kind: postgres.TaskStop})
	c.mustRun(postgres.Task{Kind: postgres.TaskStart})
	if at, err := c.data.HeldSwitch(c.observe().Control); at != 0 || err != nil {
		t.Errorf("another restart is needed at %s: %v", at, err)
	}
	c.mustRun(postgres.Task{Kind: postgres.TaskPromote})
	c.awaitResult("SELECT count(*) FROM public.t", "1")
}
