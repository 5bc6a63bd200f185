package instance

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
)

// TestCallsOfAPromotion lists what each kind of promotion asks the archive for. A number is a
// history file. The standbys stream until then, as from a host that is lost.
func TestCallsOfAPromotion(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	a.sql("CREATE TABLE public.t AS SELECT 1")
	for _, c := range []struct {
		name   string
		task   postgres.Task
		fill   func(archive string)
		calls  string
		result string // the timeline, and the number of rows
	}{
		{"failover", postgres.Task{Timeline: 2}, func(string) {}, "last 2", "00000002 1"},
		{"skips", postgres.Task{Timeline: 9}, func(string) {}, "8 9 8 last 8 9", "00000009 1"},
		{"taken", postgres.Task{Timeline: 2, HasAllWAL: true}, func(archive string) { // by a test restore
			mustWrite(t, archive+"/00000002.history", "1\t0/FF000000\ta test\n")
		}, "2 3", "00000003 1"},
		{"behind", postgres.Task{Timeline: 2}, func(archive string) {
			a.freeze("SELECT pid FROM pg_stat_replication WHERE application_name = 'behind'")
			a.sql("INSERT INTO public.t VALUES (2)")
			a.copyLastSegment(archive)
		}, "last next 2", "00000002 2"},
	} {
		dir := t.TempDir()
		b := standbyWithArchive(t, a, c.name,
			"test -e "+datadir.PromotionNote+" || exit 1; d="+dir+"; echo %f >>$d/asked; cp $d/%f %p")
		a.sql("SELECT pg_logical_emit_message(true, 'test', 'the last segment is not empty')")
		end := a.sql("SELECT pg_current_wal_flush_lsn()")
		b.eventually("it has replayed all", func(postgres.Observation) bool {
			return b.sql("SELECT pg_last_wal_replay_lsn() >= '"+end+"'") == "t"
		})
		names := strings.NewReplacer(a.sql("SELECT pg_walfile_name('"+end+"')"), "last",
			a.sql("SELECT pg_walfile_name('"+end+"'::pg_lsn + 16 * 1024 * 1024)"), "next",
			"0000000", "", ".history", "", "\n", " ")
		c.fill(dir)
		c.task.End = b.observe().SQL.Position().LSN
		promotion := b.promoteOrKill(c.task) // it reports a number that was taken
		got := b.sql("SELECT left(pg_walfile_name(pg_current_wal_lsn()), 8) || ' ' || count(*) FROM public.t")
		asked, err := os.ReadFile(dir + "/asked")
		// From PostgreSQL 15 on, a read-ahead asks for the next segment too.
		calls := strings.Replace(strings.TrimSpace(names.Replace(string(asked))), "next next", "next", 1)
		if err != nil || calls != c.calls || got != c.result {
			t.Errorf("%s: calls %q and result %q, want %q and %q; errors: %v, %v",
				c.name, calls, got, c.calls, c.result, promotion, err)
		}
		if left, _ := filepath.Glob(b.cfg.DataDir + "/pg_wal/tanist.*"); len(left) > 0 {
			t.Errorf("%s: %v is left behind", c.name, left)
		}
	}
}

// copyLastSegment completes the present WAL segment, and copies it into dir.
func (n *node) copyLastSegment(dir string) {
	n.t.Helper()
	name := n.sql("SELECT pg_walfile_name(pg_switch_wal())")
	segment, err := os.ReadFile(filepath.Join(n.cfg.DataDir, "pg_wal", name))
	if err != nil {
		n.t.Fatal(err)
	}
	mustWrite(n.t, filepath.Join(dir, name), string(segment))
}

// After a handover the standby is asking for its last segment already, and that call never returns
// here. The number 2 is taken, and the promotion must still find that out.
func TestPromotionAfterAHandoverEndsTheCall(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	dir := t.TempDir()
	b := standbyWithArchive(t, a, "b",
		"d="+dir+"; [ -e $d/%f ] && cp $d/%f %p || { [ -e $d/%f.slow ] && touch $d/asks && sleep 600; }")
	a.sql("CREATE TABLE public.t AS SELECT 1")
	b.awaitRows("1")
	mustWrite(t, dir+"/"+a.sql("SELECT pg_walfile_name(pg_current_wal_lsn())")+".slow", "")
	mustWrite(t, dir+"/00000002.history", "1\t0/FF000000\ta test\n")
	a.mustRun(postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopFast})
	o := b.eventually("it asks for the segment", func(o postgres.Observation) bool {
		_, err := os.Stat(dir + "/asks")
		return err == nil && o.SQL != nil
	})
	err := b.promoteOrKill(postgres.Task{Timeline: 2, HasAllWAL: true, End: o.SQL.Position().LSN})
	if got := b.sql("SELECT left(pg_walfile_name(pg_current_wal_lsn()), 8)"); got != "00000003" {
		t.Errorf("the timeline is %s, want 3; the promotion: %v", got, err)
	}
}
