package instance

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/archive"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// The first successor archives its .partial file and is lost. The second one lacks a row, so its
// file of the same name differs.
//
//evidence:c16
func TestTwoPromotionsFromOneSegment(t *testing.T) {
	bin, dir := needServer(t), t.TempDir()
	config := func(name string) Config {
		cfg := testConfig(t, bin, name)
		cfg.Settings.Parameters["archive_mode"] = "on"
		cfg.Settings.Parameters["archive_command"] = "cmp -s %p " + dir + "/%f || { test ! -e " + dir +
			"/%f && cp %p " + dir + "/copy && mv " + dir + "/copy " + dir + "/%f; }"
		cfg.Settings.RecoveryConf = map[string]string{"restore_command": "cp " + dir + "/%f %p"}
		return cfg
	}
	a, b := newPrimary(t, config("a")), newNode(t, config("b"))
	b.cloneAndStream(a)
	b.configure(b.settings())
	a.sql("CREATE TABLE public.orders (id int)")
	b.awaitResult("SELECT count(*) FROM public.orders", "0")
	b.mustRun(postgres.Task{Kind: postgres.TaskStop})
	a.sql("INSERT INTO public.orders VALUES (1)")
	partial := a.sql("SELECT pg_walfile_name(pg_current_wal_lsn())") + ".partial"
	a.promoteAfterCrash()
	a.awaitArchived(dir, partial)
	a.mustRun(postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopImmediate})
	first := contentOf(t, filepath.Join(dir, partial))

	b.mustRun(postgres.Task{Kind: postgres.TaskStart, Newest: 1})
	b.mustRun(postgres.Task{Kind: postgres.TaskPromote, Timeline: 3})
	b.awaitArchiveFailure(partial + ", which the agent skips once")
	second := contentOf(t, filepath.Join(b.cfg.DataDir, "pg_wal", partial))
	b.sql("INSERT INTO public.orders VALUES (2)")
	b.wantWaiting(partial, "its segment is not complete")

	// A file in the place of the folder makes the copy fail, as a full disk would.
	skipped := b.cfg.DataDir + archive.SkippedSuffix
	mustWrite(t, skipped, "")
	segment := b.sql("SELECT pg_walfile_name(pg_switch_wal())")
	b.awaitArchiveFailure("the agent cannot skip it: copy it")
	b.wantWaiting(partial, "it has no copy")

	// The next agent finds the remains of a copy that a crash has interrupted.
	kept := filepath.Join(skipped, b.data.SystemID()+"-timeline-3", partial)
	b.detach()
	if err := os.Remove(skipped); err != nil || disk.MakeFolder(filepath.Dir(kept)) != nil {
		t.Fatalf("replace %s with a folder: %v", skipped, err)
	}
	mustWrite(t, kept+".incomplete", "half")
	b = newNode(t, b.cfg)
	b.configure(b.settings())
	b.awaitArchived(dir, segment)
	if copies := disk.Glob(filepath.Dir(kept), "*"); len(copies) != 1 || contentOf(t, kept) != second {
		t.Errorf("the copies are %v, want one with the content of %s", copies, partial)
	}
	if first == second || contentOf(t, filepath.Join(dir, partial)) != first {
		t.Errorf("the archive does not have the first successor's %s", partial)
	}
	b.eventually("no problem", func(o postgres.Observation) bool { return !hasArchiveFailure(o, "") })
}

func (n *node) promoteAfterCrash() {
	n.t.Helper()
	n.mustRun(postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopImmediate})
	n.mustRun(postgres.Task{Kind: postgres.TaskStart})
	n.mustRun(postgres.Task{Kind: postgres.TaskPromote})
}

// An archive that is down refuses the history file first, and nothing is skipped.
func TestArchiveOutageAtAPromotionSkipsNothing(t *testing.T) {
	cfg, dir := testConfig(t, needServer(t), "a"), filepath.Join(t.TempDir(), "archive")
	cfg.Settings.Parameters["archive_mode"], cfg.Settings.Parameters["archive_command"] = "on", "cp %p "+dir+"/%f"
	n := newPrimary(t, cfg)
	n.configure(n.settings())
	partial := n.sql("SELECT pg_walfile_name(pg_current_wal_lsn())") + ".partial"
	n.promoteAfterCrash()
	segment := n.sql("SELECT pg_walfile_name(pg_switch_wal())")
	n.awaitArchiveFailure("00000002.history")
	n.wantWaiting(partial, "archiving it has not failed")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	n.sql("SELECT pg_reload_conf()") // wakes the archiver
	n.awaitArchived(dir, "00000002.history", partial, segment)
}

func hasArchiveFailure(o postgres.Observation, text string) bool {
	return slices.ContainsFunc(o.Ails, func(a postgres.Ailment) bool {
		return a.Kind == postgres.ArchiveFails && strings.Contains(a.Cause, text)
	})
}

func (n *node) awaitArchiveFailure(text string) {
	n.t.Helper()
	n.eventually("archive-fails: "+text, func(o postgres.Observation) bool { return hasArchiveFailure(o, text) })
}

// wantWaiting observes the server until its archiver has failed once more, and then checks that a
// file is still queued.
func (n *node) wantWaiting(name, why string) {
	n.t.Helper()
	const failures = "SELECT failed_count FROM pg_stat_archiver"
	before := n.sql(failures)
	n.sql("SELECT pg_reload_conf()") // wakes the archiver
	n.eventually("another failure", func(postgres.Observation) bool {
		return n.sql(failures) != before || !slices.Contains(n.data.Unarchived(), name)
	})
	if !slices.Contains(n.data.Unarchived(), name) {
		n.t.Fatalf("%s was skipped, although %s", name, why)
	}
}

func contentOf(t testing.TB, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}
