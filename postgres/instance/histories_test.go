package instance

import (
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// TestArchiveWithStrayHistory has the history of a timeline in the archive that nobody is on, as a
// promotion that was never done or a test restore leaves it. A standby of the leader starts all the
// same, also a new one; so does a standby of nobody, at the second attempt; and a promotion takes a
// number that the archive does not have.
func TestArchiveWithStrayHistory(t *testing.T) {
	if testing.Short() {
		t.Skip("starts PostgreSQL servers")
	}
	pgtest.RunAll(t, func(t *testing.T, binDir string) {
		archive := t.TempDir()
		a := founded(t, testConfig(t, binDir, "a"))
		a.sql("CREATE TABLE public.t (n int)")
		mustWrite(t, archive+"/00000002.history", "1\t"+a.sql("SELECT pg_current_wal_lsn()")+"\tno recovery target specified\n")
		a.sql("SELECT pg_switch_wal()")
		a.sql("CREATE TABLE public.more (n int)")
		a.must(postgres.Task{Kind: postgres.TaskCheckpoint})

		restoring := func(name string) *node {
			cfg := testConfig(t, binDir, name)
			cfg.Settings.Parameters["restore_command"] = "cp " + archive + "/%f %p"
			return newNode(t, cfg)
		}
		b := restoring("b")
		b.must(postgres.Task{Kind: postgres.TaskClone, Upstream: a.upstream()})
		b.must(postgres.Task{Kind: postgres.TaskStart, Upstream: a.upstream()})
		b.awaitStreaming()

		b.must(postgres.Task{Kind: postgres.TaskStop})
		_, err := b.try(postgres.Task{Kind: postgres.TaskStart})
		wantError(t, err, "is not a child of this server's history")
		b.must(postgres.Task{Kind: postgres.TaskStart})
		if got := b.sql("SELECT count(*) FROM public.more"); got != "0" {
			t.Errorf("rows: %s", got)
		}
		b.must(postgres.Task{Kind: postgres.TaskPromote, Timeline: 3})
		if o := b.look(); o.SQL == nil || o.SQL.Timeline != 3 {
			t.Errorf("after the promotion: %+v", o.SQL)
		}
	})
}

// TestArchiveOutOfReach has an archive on the leader's host, which is lost. First restore_command
// hangs: the promotion names the process that it waits for, and goes on when that is killed. Then
// it ends as ssh does when the other host is away, which PostgreSQL would end over. A standby that
// has the command from a file of the user's lives with it from the second start on.
func TestArchiveOutOfReach(t *testing.T) {
	a := founded(t, testConfig(t, needServer(t), "a"))
	dir := t.TempDir()
	command := "[ ! -e " + dir + "/hangs ] || sleep 600; [ ! -e " + dir + "/away ] || exit 255; exit 1 # the archive is on the leader"
	cfg := testConfig(t, a.cfg.BinDir, "b")
	cfg.Settings.Parameters["restore_command"] = command
	b := newNode(t, cfg)
	cfg = testConfig(t, a.cfg.BinDir, "c")
	cfg.ConfigDir = t.TempDir()
	mustWrite(t, cfg.ConfigDir+"/postgresql.conf", "restore_command = '"+command+"'\n")
	c := newNode(t, cfg)
	for _, n := range []*node{b, c} {
		n.must(postgres.Task{Kind: postgres.TaskClone, Upstream: a.upstream()})
		n.must(postgres.Task{Kind: postgres.TaskStart, Upstream: a.upstream()})
		n.awaitStreaming()
	}
	c.must(postgres.Task{Kind: postgres.TaskStop})
	mustWrite(t, dir+"/hangs", "")
	mustWrite(t, dir+"/away", "")
	if err := a.Kill("the host is lost"); err != nil {
		t.Fatal(err)
	}
	b.eventually("restore_command hangs", func(postgres.Observation) bool { return restoring(b.server.Running(), b.cfg.Scope) != 0 })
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

	_, err = c.try(postgres.Task{Kind: postgres.TaskStart})
	wantError(t, err, "could not restore file")
	c.must(postgres.Task{Kind: postgres.TaskStart})
}
