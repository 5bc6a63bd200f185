package instance

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/tier"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// TestArchiveWithStrayHistory puts the history of an unused timeline in the archive, as an
// unfinished promotion or a test restore does. A standby of the leader still starts, even a new
// one. A standby without an upstream starts at the second attempt. A promotion takes a number that
// is not in the archive.
func TestArchiveWithStrayHistory(t *testing.T) {
	if testing.Short() {
		t.Skip("starts PostgreSQL servers")
	}
	pgtest.RunAll(t, func(t *testing.T, binDir string) {
		archive := t.TempDir()
		a := newPrimary(t, testConfig(t, binDir, "a"))
		a.sql("CREATE TABLE public.t (n int)")
		mustWrite(
			t, archive+"/00000002.history",
			"1\t"+a.sql("SELECT pg_current_wal_lsn()")+"\tno recovery target specified\n",
		)
		a.sql("SELECT pg_switch_wal()")
		a.sql("CREATE TABLE public.more (n int)")
		a.mustRun(postgres.Task{Kind: postgres.TaskCheckpoint})

		restoring := func(name string) *node {
			cfg := testConfig(t, binDir, name)
			cfg.Settings.Parameters["restore_command"] = "cp " + archive + "/%f %p"
			return newNode(t, cfg)
		}
		b := restoring("b")
		b.mustRun(postgres.Task{Kind: postgres.TaskClone, Upstream: a.upstream()})
		b.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: a.upstream()})
		b.awaitStreaming()

		b.mustRun(postgres.Task{Kind: postgres.TaskStop})
		_, err := b.tryRun(postgres.Task{Kind: postgres.TaskStart})
		wantError(t, err, "is not a child of this server's history")
		b.mustRun(postgres.Task{Kind: postgres.TaskStart})
		if got := b.sql("SELECT count(*) FROM public.more"); got != "0" {
			t.Errorf("rows: %s", got)
		}
		b.mustRun(postgres.Task{Kind: postgres.TaskPromote, Timeline: 3})
		if o := b.observe(); o.SQL == nil || o.SQL.Timeline != 3 {
			t.Errorf("after the promotion: %+v", o.SQL)
		}
	})
}

// TestArchiveOutOfReach loses the leader's host, which has the archive. First restore_command
// hangs: the promotion reports the process that it waits for, and continues when that is killed.
// Then the command exits like ssh with an unreachable host, which is fatal to PostgreSQL. A standby
// that has the command in a user's file tolerates that from its second start.
func TestArchiveOutOfReach(t *testing.T) {
	tier.NeedAll(t)
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	dir := t.TempDir()
	command := "[ ! -e " + dir + "/hangs ] || sleep 600; " +
		"[ ! -e " + dir + "/away ] || exit 255; exit 1 # the archive is on the leader"
	cfg := testConfig(t, a.cfg.BinDir, "b")
	cfg.Settings.Parameters["restore_command"] = command
	b := newNode(t, cfg)
	cfg = testConfig(t, a.cfg.BinDir, "c")
	cfg.ConfigDir = t.TempDir()
	mustWrite(t, cfg.ConfigDir+"/postgresql.conf", "restore_command = '"+command+"'\n")
	c := newNode(t, cfg)
	for _, n := range []*node{b, c} {
		n.mustRun(postgres.Task{Kind: postgres.TaskClone, Upstream: a.upstream()})
		n.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: a.upstream()})
		n.awaitStreaming()
	}
	c.mustRun(postgres.Task{Kind: postgres.TaskStop})
	mustWrite(t, dir+"/hangs", "")
	mustWrite(t, dir+"/away", "")
	if err := a.Kill("the host is lost"); err != nil {
		t.Fatal(err)
	}
	b.eventually("restore_command hangs", func(postgres.Observation) bool {
		return b.runningRestoreCommand(b.server.Running()) != nil
	})
	named := 0
	_, err := b.Run(t.Context(), postgres.Task{Kind: postgres.TaskPromote, Timeline: 2}, func(p postgres.Phase) {
		if _, after, ok := strings.Cut(p.Text, "kill -9 "); ok {
			named++
			_ = os.Remove(dir + "/hangs")
			pid, _ := strconv.Atoi(strings.TrimSuffix(after, ")"))
			_ = syscall.Kill(pid, syscall.SIGKILL)
		}
	})
	if err != nil || named != 1 {
		t.Errorf("named %d times, %v", named, err)
	}

	_, err = c.tryRun(postgres.Task{Kind: postgres.TaskStart})
	wantError(t, err, "could not restore file")
	c.mustRun(postgres.Task{Kind: postgres.TaskStart})
}

// TestRollbackWithRestoreCommandOfTheUser starts the former data of a standby that had crashed
// before a restore, so that pg_control lies before the restored branch. The archive has that
// branch, and restore_command is in a file of the user. The server must replay its own WAL.
func TestRollbackWithRestoreCommandOfTheUser(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	a.sql("CREATE TABLE public.rows (x int)")
	a.sql("ALTER SYSTEM SET bgwriter_lru_maxpages = 0") // writing a page would update pg_control
	restored := standbyOf(t, a, "restored")
	restored.awaitStreaming()
	command := "cp " + restored.cfg.DataDir + "/pg_wal/%f %p"
	cfg := testConfig(t, a.cfg.BinDir, "b")
	cfg.ConfigDir = t.TempDir()
	mustWrite(t, cfg.ConfigDir+"/postgresql.conf", "restore_command = '[ -e ../open ] && "+command+"'\n")
	b := newNode(t, cfg)
	b.mustRun(postgres.Task{Kind: postgres.TaskClone, Upstream: a.upstream()})
	b.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: a.upstream()})
	catchUp := func(n *node) {
		end := a.observe().SQL.Flush
		n.eventually("all WAL", func(o postgres.Observation) bool { return o.SQL != nil && o.SQL.Replayed >= end })
	}
	a.sql("CREATE TABLE public.target (x int)")
	catchUp(restored)
	restored.mustRun(postgres.Task{Kind: postgres.TaskPromote, Timeline: 2})
	a.sql("INSERT INTO public.rows VALUES (1)")
	catchUp(b)
	if err := b.Kill("the host loses power"); err != nil {
		t.Fatal(err)
	}
	mustWrite(t, filepath.Dir(cfg.DataDir)+"/open", "")

	rollback := &postgres.DataSwitch{ID: "rollback", Undoes: "restore", UndoneTimeline: 2, NeedsData: true}
	b.mustRun(postgres.Task{Kind: postgres.TaskSwitch, Switch: rollback})
	b.mustRun(postgres.Task{Kind: postgres.TaskStart, Newest: 1})
	b.mustRun(postgres.Task{Kind: postgres.TaskPromote, Timeline: 3})
	if rows := b.sql("SELECT count(*) FROM public.rows"); rows != "1" {
		t.Errorf("after the rollback, the table has %s rows instead of 1", rows)
	}

	// The agent must not keep a copy of the command, which would hide the user's later changes.
	b.mustRun(postgres.Task{Kind: postgres.TaskStop})
	b.mustRun(postgres.Task{Kind: postgres.TaskStart, Newest: 3})
	if got := b.sql("SHOW restore_command"); got != "[ -e ../open ] && "+command {
		t.Errorf("after the next start, restore_command is %q", got)
	}
}

// TestFailedStartAfterRollback lets the archive fail a start for which the agent has wrapped the
// user's restore_command. The next start must not wrap that copy again, or its limit would stay.
func TestFailedStartAfterRollback(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	cfg := testConfig(t, a.cfg.BinDir, "b")
	cfg.ConfigDir = t.TempDir()
	mustWrite(t, cfg.ConfigDir+"/postgresql.conf", "restore_command = 'cp ../%f %p'\n")
	b := newNode(t, cfg)
	b.mustRun(postgres.Task{Kind: postgres.TaskClone, Upstream: a.upstream()})
	b.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: a.upstream()})
	b.mustRun(postgres.Task{Kind: postgres.TaskStop})
	mustWrite(t, filepath.Dir(cfg.DataDir)+"/00000002.history", "1\t0/1000000\tno recovery target specified\n")

	rollback := &postgres.DataSwitch{ID: "rollback", Undoes: "restore", UndoneTimeline: 2}
	b.mustRun(postgres.Task{Kind: postgres.TaskSwitch, Switch: rollback})
	_, err := b.tryRun(postgres.Task{Kind: postgres.TaskStart, Newest: 2})
	wantError(t, err, "is not a child of this server's history")
	b.mustRun(postgres.Task{Kind: postgres.TaskStart, Newest: 2})
	if got := b.sql("SHOW restore_command"); strings.Count(got, "*.history)") != 1 {
		t.Errorf("restore_command does not have exactly one limit: %s", got)
	}
}
