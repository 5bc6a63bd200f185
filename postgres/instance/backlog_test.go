package instance

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// backlogConfig has segments of 1 MB, and an archive that fails.
func backlogConfig(t *testing.T) (cfg Config, archive string) {
	cfg = testConfig(t, needServer(t), "a")
	cfg.InitDB = append(cfg.InitDB, "--wal-segsize=1")
	cfg.Settings.Parameters["wal_keep_size"] = "0"
	archive = flakyArchive(t, &cfg)
	mustWrite(t, archive+"/fails", "")
	return cfg, archive
}

// fillSegments completes some segments, and returns the name of the first.
func (n *node) fillSegments(count int) (first string) {
	for i := range count {
		name := n.sql("SELECT pg_walfile_name(pg_logical_emit_message(false, 'x', 'y'))")
		if n.sql("SELECT pg_switch_wal()"); i == 0 {
			first = name
		}
	}
	return first
}

func (n *node) keptFolder() string {
	return filepath.Join(n.data.Beside(datadir.UnarchivedSuffix), n.data.SystemID())
}

func checksum(t *testing.T, path string) [sha256.Size]byte {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return sha256.Sum256(content)
}

// keepAside runs the task, and returns the first segment that was copied: all before it were moved.
func (n *node) keepAside(leader *postgres.Lineage) (firstCopy string) {
	n.t.Helper()
	before := map[string]os.FileInfo{}
	for _, name := range n.data.Unarchived() {
		before[name], _ = os.Stat(n.data.Under("pg_wal/" + name))
	}
	n.mustRun(postgres.Task{Kind: postgres.TaskArchive, Lineage: leader, KeepAside: true})
	names, err := datadir.ReadyFiles(n.keptFolder())
	if err != nil {
		n.t.Fatal(err)
	}
	for _, name := range names {
		kept, err := os.Stat(filepath.Join(n.keptFolder(), name))
		isMoved, stays := err == nil && os.SameFile(kept, before[name]), disk.SurelyExists(n.data.Under("pg_wal/"+name))
		switch {
		case err != nil || before[name] != nil && isMoved == stays || isMoved && firstCopy != "":
			n.t.Fatalf("%s: moved %t, in pg_wal %t, first copy %q, %v", name, isMoved, stays, firstCopy, err)
		case stays && firstCopy == "" && !strings.Contains(name, "."):
			firstCopy = name
		}
	}
	return firstCopy
}

// TestBacklogIsMoved loses a primary with a backlog. Its rewind needs the WAL since the last common
// checkpoint, which no archive has. Earlier attempts to keep the files were killed at each step.
//
//evidence:c16
func TestBacklogIsMoved(t *testing.T) {
	cfg, archive := backlogConfig(t)
	a := newPrimary(t, cfg)
	a.fillSegments(4)
	b := standbyOf(t, a, "b")
	a.sql("CREATE TABLE public.kept (n int); CHECKPOINT")
	redo := a.sql("SELECT redo_wal_file FROM pg_control_checkpoint()")
	a.fillSegments(4)
	a.sql("INSERT INTO public.kept VALUES (1)")
	b.eventually("the row", func(postgres.Observation) bool {
		count, _ := b.trySQL("SELECT count(*) FROM public.kept")
		return count == "1"
	})
	b.mustRun(postgres.Task{Kind: postgres.TaskPromote})
	b.mustRun(postgres.Task{Kind: postgres.TaskCheckpoint})
	a.fillSegments(2)
	a.sql("CHECKPOINT")
	if err := a.Kill("the host is lost"); err != nil {
		t.Fatal(err)
	}
	a.awaitExit()
	a.mustRun(postgres.Task{Kind: postgres.TaskRecover})
	leader := a.mustRun(postgres.Task{Kind: postgres.TaskLineage, Upstream: b.upstream()}).Lineage
	want := map[string][sha256.Size]byte{}
	files := slices.DeleteFunc(a.data.Unarchived(), func(name string) bool { return !leader.Holds(name, 1<<20) })
	for _, name := range files {
		want[name] = checksum(t, a.data.Under("pg_wal/"+name))
	}
	for _, name := range []string{files[0], files[1], redo} {
		mustWrite(t, a.keptFolder()+"/archive_status/"+name+".ready", "")
	}
	if err := os.Rename(a.data.Under("pg_wal/"+files[0]), filepath.Join(a.keptFolder(), files[0])); err != nil {
		t.Fatal(err)
	}
	mustWrite(t, filepath.Join(a.keptFolder(), files[2]), "half a copy")

	if first := a.keepAside(leader); first != redo {
		t.Errorf("the copies begin at %s, want %s", first, redo)
	}
	a.mustRun(postgres.Task{Kind: postgres.TaskRewind, Upstream: b.upstream(), Lineage: leader})
	for _, step := range []string{"searches the WAL", "of the source", "files here", "reads the WAL", "flushing"} {
		if !slices.ContainsFunc(a.phases, func(p postgres.Phase) bool { return strings.Contains(p.Text, step) }) {
			t.Errorf("no step %q in %+v", step, a.phases)
		}
	}
	a.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: b.upstream()})
	a.eventually("streaming on timeline 2", streamsOn(2))
	repairUnderANewAgent(t, a, archive)
	for name, sum := range want {
		if checksum(t, filepath.Join(archive, name)) != sum {
			t.Errorf("%s has changed on its way to the archive", name)
		}
	}
}

// TestNeededWALIsNotMoved has each reason for which PostgreSQL keeps WAL that is archived.
//
//evidence:c16
func TestNeededWALIsNotMoved(t *testing.T) {
	cfg, _ := backlogConfig(t)
	n := newPrimary(t, cfg)
	wantCopiesFrom := func(reason, want string) {
		t.Helper()
		n.mustRun(postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopImmediate})
		if first := n.keepAside(nil); first != want {
			t.Errorf("with %s the copies begin at %q, want %s", reason, first, want)
		}
		if err := os.RemoveAll(n.keptFolder()); err != nil {
			t.Fatal(err)
		}
		n.mustRun(postgres.Task{Kind: postgres.TaskStart, AsPrimary: true})
	}
	set := func(name, value string) {
		n.sql(fmt.Sprintf("ALTER SYSTEM SET %s = '%s'", name, value))
		n.sql("SELECT pg_reload_conf()")
	}
	checkpointAfter := func(segments int) (first string) {
		n.sql("CHECKPOINT")
		defer n.sql("CHECKPOINT")
		return n.fillSegments(segments)
	}
	checkpointAfter(2)
	n.sql("SELECT pg_create_physical_replication_slot('s', true)")
	wantCopiesFrom("a slot", checkpointAfter(3))

	n.sql("SELECT pg_drop_replication_slot('s')")
	set("wal_keep_size", "2MB")
	n.fillSegments(3)
	wantCopiesFrom("wal_keep_size", checkpointAfter(2))
	if left := segmentsIn(n.data.Under("pg_wal")); n.sql("SELECT count(*) FROM pg_ls_archive_statusdir() "+
		"WHERE name < '"+left[0]+"'") != "0" {
		t.Errorf("marks are left of files before %s", left[0])
	}

	if n.Major() >= 17 {
		set("wal_keep_size", "0")
		set("summarize_wal", "on")
		checkpointAfter(2)
		n.eventually("all is summarized", func(postgres.Observation) bool {
			return n.sql("SELECT max(end_lsn) >= (pg_control_checkpoint()).redo_lsn "+
				"FROM pg_available_wal_summaries()") == "t"
		})
		n.freeze("SELECT summarizer_pid FROM pg_get_wal_summarizer_state()")
		wantCopiesFrom("a summarizer that lags", checkpointAfter(3))
	}
}

func TestWALOnAnotherFileSystemIsCopied(t *testing.T) {
	cfg, _ := backlogConfig(t)
	other, err := os.MkdirTemp("/dev/shm", "wal")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(other) })
	cfg.InitDB = append(cfg.InitDB, "--waldir="+other)
	n := newPrimary(t, cfg)
	n.fillSegments(3)
	n.mustRun(postgres.Task{Kind: postgres.TaskStop, KeepAside: true})
	files := n.data.Unarchived()
	want := checksum(t, filepath.Join(other, files[0]))
	n.mustRun(postgres.Task{Kind: postgres.TaskArchive, KeepAside: true})
	kept, err := datadir.ReadyFiles(n.keptFolder())
	must(t, err)
	if !slices.Equal(kept, files) || checksum(t, filepath.Join(n.keptFolder(), files[0])) != want {
		t.Errorf("%v are kept, want copies of %v", kept, files)
	}
	if left := segmentsIn(other); slices.Contains(left, files[0]) {
		t.Errorf("the originals still fill their volume: %v", left)
	}
	n.mustRun(postgres.Task{Kind: postgres.TaskStart, AsPrimary: true})
}
