package instance

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/internal/testing/tier"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

// freeze suspends the process whose pid a query returns, until the test ends.
func (n *node) freeze(query string) int {
	n.t.Helper()
	pid, err := strconv.Atoi(n.sql(query))
	if err == nil {
		err = unix.Kill(pid, unix.SIGSTOP)
	}
	if err != nil {
		n.t.Fatal(err)
	}
	return pid
}

// client opens a session, which runs sql and stays until the test ends.
func (n *node) client(sql string) postgres.Conn {
	n.t.Helper()
	conn, err := n.localConn.Connect(n.t.Context(), session.NoTimeout)
	if err == nil {
		n.t.Cleanup(func() { sqlresult.Close(conn) })
		err = conn.Exec(n.t.Context(), "SET application_name = client")
	}
	if err == nil {
		err = conn.Exec(n.t.Context(), sql)
	}
	if err != nil {
		n.t.Fatal(err)
	}
	return conn
}

const clientPID = "SELECT pid FROM pg_stat_activity WHERE application_name = 'client'"

// promoteOrKill promotes the server. A promotion cannot be cancelled, so one that hangs is killed.
func (n *node) promoteOrKill(t postgres.Task) error {
	defer time.AfterFunc(testTimeout/3, func() { _ = n.Kill("the promotion hangs") }).Stop()
	t.Kind = postgres.TaskPromote
	_, err := n.tryRun(t)
	return err
}

// The agent takes no action here. The test follows the remedy, which must end the promotion.
func TestPromotionNamesAStartupProcessThatHangs(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	b := a.newStandby("b")
	pid := b.freeze("SELECT pid FROM pg_stat_activity WHERE backend_type = 'startup'")
	defer time.AfterFunc(testTimeout, func() { _ = b.Kill("the test") }).Stop() // a promotion cannot be cancelled
	var text string
	_, err := b.Run(t.Context(), postgres.Task{Kind: postgres.TaskPromote}, func(p postgres.Phase) {
		if _, remedy, isNamed := strings.Cut(p.Text, "run: pg_ctl "); isNamed {
			text = p.Text
			b.tool("pg_ctl", append(strings.Fields(remedy), "--no-wait")...)
		}
	})
	if err == nil || !strings.Contains(text, fmt.Sprint(pid, " (state T)")) {
		t.Errorf("the promotion said %q, and ended with %v", text, err)
	}
}

//evidence:c15
func TestStopWithABackendThatDoesNotEnd(t *testing.T) {
	n := newPrimary(t, testConfig(t, needServer(t), "a"))
	n.client("CREATE TABLE public.t AS SELECT 1")
	pid := n.freeze(clientPID)
	stop := postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopFast, StallTimeout: time.Second}
	out, err := n.Run(context.Background(), stop, func(p postgres.Phase) { n.phases = append(n.phases, p) })
	if err != nil || out.Clean {
		t.Fatalf("%+v, %v", out, err)
	}
	namesIt := func(p postgres.Phase) bool { return strings.Contains(p.Text, fmt.Sprint(pid)) }
	if !slices.ContainsFunc(n.phases, namesIt) {
		t.Errorf("process %d is not named: %+v", pid, n.phases)
	}
	n.mustRun(postgres.Task{Kind: postgres.TaskStart, AsPrimary: true})
	if got := n.sql("TABLE public.t"); got != "1" {
		t.Errorf("the table has %q", got)
	}
}

// TestStopLimitSparesTheCheckpoint holds the checkpointer for longer than both limits. Without
// titles, the standby's WAL sender looks like a client.
//
//evidence:c15
func TestStopLimitSparesTheCheckpoint(t *testing.T) {
	cfg := testConfig(t, needServer(t), "a")
	cfg.Settings.Parameters["update_process_title"] = "off"
	n := newPrimary(t, cfg)
	standbyOf(t, n, "b")
	pid := n.freeze("SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'")
	stop := postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopFast, StopTimeout: 3 * time.Second}
	stop.StallTimeout = 3 * time.Second
	out, err := n.Run(context.Background(), stop, func(p postgres.Phase) {
		if p.Name == postgres.PhaseSignalled {
			time.AfterFunc(6*time.Second, func() { _ = unix.Kill(pid, unix.SIGCONT) })
		}
	})
	if err != nil || !out.Clean {
		t.Errorf("%+v, %v", out, err)
	}
}

// standbyWithArchive is a streaming standby of up with that restore_command.
func standbyWithArchive(t *testing.T, up *node, name, command string) *node {
	t.Helper()
	cfg := testConfig(t, up.cfg.BinDir, name)
	cfg.Settings.Parameters["restore_command"] = command
	n := newNode(t, cfg)
	n.mustRun(postgres.Task{Kind: postgres.TaskClone, Upstream: up.upstream()})
	n.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: up.upstream()})
	n.awaitStreaming()
	return n
}

// awaitRows waits until the table t has that many rows.
func (n *node) awaitRows(count string) {
	n.t.Helper()
	n.eventually(count+" rows", func(postgres.Observation) bool {
		got, _ := n.trySQL("SELECT count(*) FROM public.t") // the table may not be there yet
		return got == count
	})
}

// TestHungArchiveIsSkipped loses the archive together with the primary. The command retries in the
// shell itself, so it is not enough to kill a program.
//
//evidence:c12
func TestHungArchiveIsSkipped(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	away := filepath.Join(t.TempDir(), "away")
	command := "while [ -e " + away + " ]; do sleep 600; done; exit 1 # a comment"
	b, c := standbyWithArchive(t, a, "b", command), standbyWithArchive(t, a, "c", command)
	a.sql("CREATE TABLE public.t AS SELECT 1")
	b.awaitRows("1")
	c.awaitRows("1")
	mustWrite(t, away, "")
	if err := a.Kill("the host is lost"); err != nil {
		t.Fatal(err)
	}
	if err := b.promoteOrKill(postgres.Task{Timeline: 2, SkipArchiveAfter: time.Second}); err != nil {
		t.Fatal(err)
	}
	b.sql("INSERT INTO public.t VALUES (2)")

	c.mustRun(postgres.Task{Kind: postgres.TaskFollow, Upstream: b.upstream()})
	at := c.observe().SQL.Position()
	c.mustRun(postgres.Task{Kind: postgres.TaskSkipArchive, Upstream: b.upstream(), Timeline: at.Timeline, End: at.LSN})
	c.awaitRows("2")
}

// TestHungArchiveAsTheOnlySource: no permission ends the command there. The hang is reported.
func TestHungArchiveAsTheOnlySource(t *testing.T) {
	tier.NeedAll(t)
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	away := filepath.Join(t.TempDir(), "away")
	b := standbyWithArchive(t, a, "b", "while [ -e "+away+" ]; do sleep 0.1; done; exit 1")
	upstream := a.upstream()
	upstream.NoStream = true
	b.mustRun(postgres.Task{Kind: postgres.TaskFollow, Upstream: upstream})
	mustWrite(t, away, "")
	b.eventually("restore-hangs", func(o postgres.Observation) bool {
		return slices.ContainsFunc(o.Ails, func(a postgres.Ailment) bool { return a.Kind == postgres.RestoreHangs })
	})
	if b.runningRestoreCommand(b.server.Running()).end() {
		t.Error("the command was ended")
	}
}

// A standby that asks a slow archive in vain never sleeps between its attempts, so its wait event
// does not show that it has run out of WAL.
func TestSlowArchiveWithoutTheNextFile(t *testing.T) {
	tier.NeedAll(t)
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	b := standbyWithArchive(t, a, "b", "sleep 0.3; exit 1")
	b.sql("ALTER SYSTEM SET wal_retrieve_retry_interval = 1")
	b.sql("SELECT pg_reload_conf()")
	b.mustRun(postgres.Task{Kind: postgres.TaskFollow})
	inARow := 0
	b.eventually("it waits for WAL", func(o postgres.Observation) bool {
		if inARow++; o.SQL == nil || o.SQL.Receiver != nil || !o.SQL.AwaitsWAL {
			inARow = 0
		}
		return inARow == 3
	})
}

// TestSlowRecoveryEndCommand: it may be a fence, so it is neither ended nor offered for a kill.
func TestSlowRecoveryEndCommand(t *testing.T) {
	tier.NeedAll(t)
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	cfg, done := testConfig(t, a.cfg.BinDir, "b"), filepath.Join(t.TempDir(), "done")
	cfg.Settings.Parameters["recovery_end_command"] = "sleep 6 && touch " + done
	b := newNode(t, cfg)
	b.mustRun(postgres.Task{Kind: postgres.TaskClone, Upstream: a.upstream()})
	b.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: a.upstream()})
	if err := b.promoteOrKill(postgres.Task{Timeline: 2, SkipArchiveAfter: time.Second}); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(done); err != nil {
		t.Error(err)
	}
	namesIt := func(p postgres.Phase) bool { return strings.HasPrefix(p.Text, "waiting for recovery_end_command") }
	if !slices.ContainsFunc(b.phases, namesIt) {
		t.Errorf("the command is not named: %+v", b.phases)
	}
}

// TestHalfAFileInTheArchive: the primary was lost while it archived the standby's last segment.
//
//evidence:c12
func TestHalfAFileInTheArchive(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	dir := t.TempDir()
	b := standbyWithArchive(t, a, "b", "cp "+dir+"/%f %p")
	a.sql("CREATE TABLE public.t AS SELECT 1")
	b.awaitRows("1")
	name := a.sql("SELECT pg_walfile_name(pg_current_wal_lsn())")
	if err := a.Kill("the host is lost"); err != nil {
		t.Fatal(err)
	}
	whole, err := os.ReadFile(filepath.Join(a.cfg.DataDir, "pg_wal", name))
	if err != nil {
		t.Fatal(err)
	}
	mustWrite(t, filepath.Join(dir, name), string(whole[:len(whole)/2]))
	if err := b.promoteOrKill(postgres.Task{Timeline: 2}); err != nil {
		t.Fatal(err)
	}
	b.awaitRows("1")
}

// TestPromotionBehindTheSlotSyncWorker: the primary falls silent while the worker waits for it.
// Only PostgreSQL 17.8, 17.9, 18.2 and 18.3 would wait for ever.
//
//evidence:c12 may-skip
func TestPromotionBehindTheSlotSyncWorker(t *testing.T) {
	cfg := testConfig(t, needServer(t), "a")
	cfg.Settings.Controlled["wal_level"] = "logical"
	a := newPrimary(t, cfg)
	if a.Major() < 17 {
		t.Skip("needs PostgreSQL 17")
	}
	a.sql("SELECT pg_create_physical_replication_slot('b', true)")
	cfg = testConfig(t, cfg.BinDir, "b")
	cfg.Settings.Controlled["wal_level"], cfg.Settings.SyncSlots = "logical", true
	b, upstream := newNode(t, cfg), a.upstream()
	b.mustRun(postgres.Task{Kind: postgres.TaskClone, Upstream: upstream})
	upstream.Slot = "b"
	b.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: upstream})
	const worker = "SELECT pid FROM pg_stat_activity WHERE usename = 'replicator' AND datname IS NOT NULL"
	a.eventually("the worker to connect", func(postgres.Observation) bool { return a.sql(worker) != "" })
	a.freeze(worker)
	b.eventually("the worker to wait for its primary", func(postgres.Observation) bool {
		return b.sql("SELECT wait_event_type FROM pg_stat_activity WHERE backend_type = 'slotsync worker'") == "Client"
	})
	if err := b.promoteOrKill(postgres.Task{Timeline: 2}); err != nil {
		t.Error(err)
	}
}

// TestPromotionBehindASessionThatDoesNotEnd: the server is killed, and its next start has no such
// session.
func TestPromotionBehindASessionThatDoesNotEnd(t *testing.T) {
	tier.NeedAll(t)
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	b := standbyOf(t, a, "b")
	a.sql("CREATE TABLE public.t AS SELECT 1")
	b.awaitRows("1")
	b.client("BEGIN; LOCK public.t IN ACCESS SHARE MODE")
	b.freeze(clientPID)
	a.sql("DROP TABLE public.t")
	b.eventually("the replay to wait", func(postgres.Observation) bool {
		return b.sql("SELECT wait_event_type FROM pg_stat_activity WHERE backend_type = 'startup'") == "Lock"
	})
	_, err := b.tryRun(postgres.Task{Kind: postgres.TaskPromote, Timeline: 2})
	wantError(t, err, "the server exited")
	b.mustRun(postgres.Task{Kind: postgres.TaskStart})
	if err := b.promoteOrKill(postgres.Task{Timeline: 2}); err != nil {
		t.Error(err)
	}
}
