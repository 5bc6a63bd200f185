package instance

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
)

// TestArchiveBehind stops a primary whose archive_command hangs. After the last checkpoint, a
// cancellation ends the server. TaskArchive archives the remaining files once the archive works.
//
//evidence:c16
func TestArchiveBehind(t *testing.T) {
	cfg := testConfig(t, needServer(t), "a")
	dir := t.TempDir()
	script := filepath.Join(dir, "archive.sh")
	cfg.Settings.Parameters["archive_mode"] = "on"
	cfg.Settings.Parameters["archive_command"] = "sh " + script + ` "%p" "%f" 100%%`
	mustWrite(t, script, "exec sleep 600")
	n := newPrimary(t, cfg)
	for range 3 {
		n.sql("SELECT pg_catalog.pg_logical_emit_message(false, 'x', 'y'); SELECT pg_catalog.pg_switch_wal()")
	}

	ctx, cancel := context.WithCancelCause(t.Context())
	defer cancel(nil)
	out, err := n.Run(ctx, postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopFast}, func(p postgres.Phase) {
		if p.Name == postgres.PhaseShutDown {
			cancel(errStopped)
		}
	})
	if err != nil || !out.Clean || out.End == 0 {
		t.Fatalf("stop: %+v, %v", out, err)
	}
	if left := n.observe().Unarchived; left < 3 {
		t.Fatalf("%d files are left to archive, want 3 at least", left)
	}

	// As when there is no leader: a standby keeps the files and does not archive them.
	n.mustRun(postgres.Task{Kind: postgres.TaskStart})
	if left := n.observe().Unarchived; left < 3 {
		t.Fatalf("a standby without an upstream has %d files left to archive, want 3 at least", left)
	}
	n.mustRun(postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopFast})

	mustWrite(t, script, "echo the archive is full; exit 1")
	task := postgres.Task{Kind: postgres.TaskArchive, Lineage: &postgres.Lineage{Timeline: 1}}
	inVain, giveUp := context.WithCancelCause(t.Context())
	defer giveUp(nil)
	_, err = n.Run(inVain, task, func(p postgres.Phase) {
		if strings.Contains(p.Text, "is not archived") {
			giveUp(errStopped)
		}
	})
	wantError(
		t, err, "WAL files, from 000000010000000000000001 to", "stopped by the test", "the archive is full",
		"hint: take a new base backup",
	)

	mustWrite(t, script, `[ "$3" = 100% ] && cp "$1" `+dir+`/"$2"`)
	n.mustRun(task)
	if left := n.observe().Unarchived; left != 0 {
		t.Errorf("%d files are still left to archive", left)
	}
	for _, name := range []string{"000000010000000000000001", "000000010000000000000003"} {
		if i, err := os.Stat(filepath.Join(dir, name)); err != nil || i.Size() != 16<<20 {
			t.Errorf("%s is not whole in the archive: %v", name, err)
		}
	}
	if p := n.phase(postgres.PhaseProgress); p == nil || !strings.Contains(p.Text, "WAL files, starting at 0000") {
		t.Errorf("progress %+v", p)
	}
}

// TestArchiveEndLeavesNoGap demotes a primary while its archive is out of order. The archive then
// fails once more, and recovers.
func TestArchiveEndLeavesNoGap(t *testing.T) {
	cfg := testConfig(t, needServer(t), "a")
	dir := t.TempDir()
	script := filepath.Join(dir, "archive.sh")
	cfg.Settings.Parameters["archive_mode"] = "on"
	cfg.Settings.Parameters["archive_command"] = "sh " + script + " %p %f"
	mustWrite(t, script, "exit 127") // the archiver ends without further attempts
	n := newPrimary(t, cfg)
	rows := n.observe().SQL.Flush
	n.mustRun(postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopFast})
	n.awaitExit()
	c := n.observe().Control

	mustWrite(t, script, "! mkdir "+dir+"/failed && cp $1 "+dir+"/$2")
	n.mustRun(postgres.Task{Kind: postgres.TaskStart, ArchiveEnd: true})
	for _, at := range []postgres.LSN{rows, c.Checkpoint} {
		name, _ := postgres.WALFileName(c.Timeline, at, c.WALSegmentSize)
		if _, err := os.Stat(filepath.Join(dir, name)); err != nil {
			t.Errorf("the WAL at %s is not archived: %v", at, err)
		}
	}
}

// TestForkIsObserved gives a standby the history of a newer timeline, as restore_command would.
func TestForkIsObserved(t *testing.T) {
	n := newPrimary(t, testConfig(t, needServer(t), "a"))
	n.mustRun(postgres.Task{Kind: postgres.TaskStop})
	n.awaitExit()
	c := n.observe().Control
	n.mustRun(postgres.Task{Kind: postgres.TaskStart})
	check := func() {
		t.Helper()
		for _, point := range []postgres.LSN{c.Checkpoint - 8, c.Checkpoint, c.CheckpointEnd} {
			mustWrite(t, n.data.HistoryPath(18), postgres.History{{Parent: 1, LSN: point, Reason: "test"}}.String())
			if got := n.observe().Forked; got != (point < c.CheckpointEnd) {
				t.Errorf("the WAL ends at %s, the fork is at %s: forked is %t", c.CheckpointEnd, point, got)
			}
		}
	}
	check()
	n.mustRun(postgres.Task{Kind: postgres.TaskStop})
	n.awaitExit()
	check()
}
