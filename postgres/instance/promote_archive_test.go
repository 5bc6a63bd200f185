package instance

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/conf"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// duringPromotion is a restore_command that finds nothing until a promotion is requested. Then it
// runs one command for the server's calls, and another for the agent's.
func duringPromotion(server, agent string) string {
	return fmt.Sprintf("[ -e %s ] || exit 1; case %%p in %s/*) %s;; *) %s;; esac",
		datadir.PromotionNote, conf.AheadFolder, agent, server)
}

// The server's own calls never return here, so the promotion ends only if it needs none of them.
func TestPromotionAsksTheArchiveOnce(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	asked := filepath.Join(t.TempDir(), "asked")
	b := standbyWithArchive(t, a, "b", duringPromotion("sleep 600", "echo %f >>"+asked+"; exit 1"))
	a.sql("CREATE TABLE public.t AS SELECT 1")
	b.awaitRows("1")
	tail := a.sql("SELECT pg_walfile_name(pg_current_wal_lsn())")
	if err := b.promoteOrKill(postgres.Task{Timeline: 6, End: b.observe().SQL.Position().LSN}); err != nil {
		t.Fatal(err)
	}
	b.sql("INSERT INTO public.t VALUES (2)")
	log, err := os.ReadFile(asked)
	if err != nil {
		t.Fatal(err)
	}
	want := []string{tail, "00000005.history", "00000006.history"}
	if got := slices.Sorted(strings.FieldsSeq(string(log))); !slices.Equal(got, want) {
		t.Errorf("the agent asked for %v, want %v", got, want)
	}
	if disk.Exists(b.data.Under(conf.AheadFolder)) {
		t.Errorf("%s is left behind", conf.AheadFolder)
	}
}

// A slow archive has commits that the standby lacks, and the next timeline's number is taken, as by
// a test restore. Neither is overlooked, even if the agent's own calls fail.
func TestPromotionUsesWhatASlowArchiveHas(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	dir := t.TempDir()
	fetch := "cp " + dir + "/%f %p"
	standbys := []*node{
		standbyWithArchive(t, a, "b", duringPromotion("sleep 0.2; "+fetch, fetch)),
		standbyWithArchive(t, a, "c", duringPromotion("sleep 0.2; "+fetch, "exit 255")),
	}
	a.sql("CREATE TABLE public.t AS SELECT 1")
	for _, n := range standbys {
		n.awaitRows("1")
		n.mustRun(postgres.Task{Kind: postgres.TaskFollow})
		n.eventually("the stream ends", func(o postgres.Observation) bool {
			return o.SQL != nil && o.SQL.Receiver == nil
		})
	}
	a.sql("INSERT INTO public.t VALUES (2)")
	a.copyLastSegment(dir)
	for _, n := range standbys {
		history := filepath.Join(dir, postgres.HistoryFileName(2))
		// Without a parent, no standby switches to it before its promotion.
		mustWrite(t, history, datadir.SkippedMark)
		err := n.promoteOrKill(postgres.Task{Timeline: 2, End: n.observe().SQL.Position().LSN})
		got := n.sql("SELECT left(pg_walfile_name(pg_current_wal_lsn()), 8) || ' ' || count(*) FROM public.t")
		if got != "00000003 2" {
			t.Errorf("%s: timeline and rows are %s, want timeline 3 and 2 rows; the promotion: %v", n.cfg.Name, got, err)
		}
	}
}

// A second call for the segment that the archive has would never return.
func TestPromotionFetchesASegmentOnce(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	dir := t.TempDir()
	// The server's first call lasts until the agent has asked for the next segment.
	const once = "mkdir $d/%f.asked && [ -e $d/%f ] || sleep 600; " +
		"until [ -e $d/next ]; do sleep 0.1; done; sleep 1; cp $d/%f %p"
	const agent = "cp $d/%f %p || { case %f in *y) ;; *) touch $d/next;; esac; exit 1; }"
	b := standbyWithArchive(t, a, "b", "d="+dir+"; "+duringPromotion(once, agent))
	a.sql("CREATE TABLE public.t AS SELECT 1")
	b.awaitRows("1")
	a.freeze("SELECT pid FROM pg_stat_replication")
	a.sql("INSERT INTO public.t VALUES (2)")
	a.copyLastSegment(dir)
	if err := b.promoteOrKill(postgres.Task{Timeline: 2, End: b.observe().SQL.Position().LSN}); err != nil {
		t.Fatal(err)
	}
	b.awaitRows("2")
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
