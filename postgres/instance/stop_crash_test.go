package instance

import (
	"errors"
	"os"
	"slices"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// TestStopDescribesACrash writes 3 MB of records, and as much padding, after a checkpoint.
//
//evidence:c8
//tier:newest
func TestStopDescribesACrash(t *testing.T) {
	needServer(t)
	pgtest.RunAll(t, func(t *testing.T, binDir string) {
		cfg := testConfig(t, binDir, "a")
		cfg.InitDB = append(cfg.InitDB, "--wal-segsize=1")
		cfg.Settings.Parameters["max_wal_size"], cfg.Settings.Parameters["wal_keep_size"] = "1GB", "0"
		a := newPrimary(t, cfg)
		a.sql("SELECT pg_create_physical_replication_slot('backup')")
		a.sql("CHECKPOINT")
		for _, size := range []string{"1", "1", "3 << 20"} {
			a.sql("SELECT pg_logical_emit_message(true, 'x', repeat('x', " + size + "))")
			a.sql("SELECT pg_switch_wal()")
		}
		before := a.observe()
		a.sql("CREATE TABLE public.last ()")
		crash := a.mustRun(postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopImmediate}).Crash
		if crash == nil || crash.End.LSN <= before.SQL.Flush || crash.Replay>>20 != 3 ||
			!slices.Equal(crash.Slots, []string{"backup"}) {
			t.Fatalf("flushed more than %s, and the crash is %+v", before.SQL.Flush, crash)
		}

		checkObstacles(t, a, cfg.DataDir)

		// pg_rewind needs the WAL since that checkpoint, also if it is archived.
		first, err := postgres.WALFileName(1, before.Control.Checkpoint, 1<<20)
		if err != nil {
			t.Fatal(err)
		}
		mustWrite(t, cfg.DataDir+"/pg_wal/archive_status/"+first+".done", "")
		a.mustRun(postgres.Task{Kind: postgres.TaskRecover})
		if _, err := os.Stat(cfg.DataDir + "/pg_wal/" + first); err != nil {
			t.Errorf("after the recovery: %v", err)
		}
		if out := a.mustRun(postgres.Task{Kind: postgres.TaskStop}); out.Crash != nil {
			t.Errorf("a recovered server counts as crashed: %+v", out.Crash)
		}
	})
}

// TestStopDescribesACrashWithinARecord takes more and more pages from a last record of 3 MB.
//
//evidence:c8
//tier:newest
func TestStopDescribesACrashWithinARecord(t *testing.T) {
	const page = 8192
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	begin, err := postgres.ParseLSN(a.sql("SELECT pg_logical_emit_message(true, 'x', 'x')"))
	if err != nil {
		t.Fatal(err)
	}
	a.sql("SELECT pg_logical_emit_message(true, 'x', repeat('x', 3 << 20))")
	a.mustRun(postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopImmediate})
	name, err := postgres.WALFileName(1, begin, 16<<20)
	if err != nil {
		t.Fatal(err)
	}
	for _, kept := range []postgres.LSN{2 << 20, 100 * page, 2 * page} {
		cut, path := begin+kept-begin%page, a.cfg.DataDir+"/pg_wal/"+name
		if err := errors.Join(os.Truncate(path, int64(cut%(16<<20))), os.Truncate(path, 16<<20)); err != nil {
			t.Fatal(err)
		}
		crash := a.mustRun(postgres.Task{Kind: postgres.TaskStop}).Crash
		// A commit, and perhaps a record of the background writer, lie between the two messages.
		isAtLastRecord := crash != nil && crash.Unfinished && crash.End.LSN > begin && crash.End.LSN < begin+page/2
		if kept > 1<<20 && crash != nil || kept < 1<<20 && !isAtLastRecord {
			t.Errorf("with WAL up to %s of a record after %s, the crash is %+v", cut, begin, crash)
		}
	}
}

// On a full disk, the shutdown checkpoint cannot write this file, and panics.
func TestStopDescribesAFailedShutdownCheckpoint(t *testing.T) {
	needServer(t)
	pgtest.RunAll(t, func(t *testing.T, binDir string) {
		cfg := testConfig(t, binDir, "a")
		a := newPrimary(t, cfg)
		a.sql("CREATE TABLE public.last ()")
		flushed := a.observe().SQL.Flush
		if err := os.Mkdir(cfg.DataDir+"/pg_logical/replorigin_checkpoint.tmp", 0o700); err != nil {
			t.Fatal(err)
		}
		out := a.mustRun(postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopFast})
		if out.Clean || out.Crash == nil || out.Crash.End.LSN < flushed {
			t.Errorf("flushed up to %s, and the stop reports %+v, with the crash %+v", flushed, out, out.Crash)
		}
	})
}

// checkObstacles gives a crashed server settings with which it must recover in place.
func checkObstacles(t *testing.T, a *node, dataDir string) {
	handOver := postgres.Task{Kind: postgres.TaskStop, Leftovers: true, Heirs: []string{"b"}}
	for _, obstacle := range []string{"full_page_writes = off\n", "archive_mode = on\narchive_command = ''\n", ""} {
		mustWrite(t, dataDir+"/postgresql.auto.conf", obstacle)
		if crash := a.mustRun(handOver).Crash; (crash == nil) != (obstacle != "") {
			t.Errorf("with %q the crash is %+v", obstacle, crash)
		}
	}
}

// A server may die after it has switched a segment, and before it has marked it for the archive.
func TestCrashHandOverMarksASwitchedSegment(t *testing.T) {
	cfg := testConfig(t, needServer(t), "a")
	cfg.Settings.Parameters["archive_mode"], cfg.Settings.Parameters["archive_command"] = "on", "false"
	cfg.Settings.Parameters["autovacuum"], cfg.Settings.Parameters["bgwriter_delay"] = "off", "10s"
	a := newPrimary(t, cfg)
	handOver := postgres.Task{Kind: postgres.TaskStop, Leftovers: true, Heirs: []string{"b"}}
	name := a.sql("SELECT pg_walfile_name(pg_switch_wal() - 1)")
	end := a.mustRun(postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopImmediate}).Crash.End
	if end.LSN%(16<<20) != 0 { // the server has written a record since
		last, err := postgres.WALFileName(1, end.LSN, 16<<20)
		if err = errors.Join(err, os.Remove(cfg.DataDir+"/pg_wal/"+last)); err != nil {
			t.Fatal(err)
		}
	}
	mark := cfg.DataDir + "/pg_wal/archive_status/" + name + ".ready"
	if err := os.Remove(mark); err != nil {
		t.Fatal(err)
	}
	if a.mustRun(handOver).Crash == nil {
		t.Fatal("the server is not handed over")
	}
	if _, err := os.Stat(mark); err != nil {
		t.Errorf("the segment would never be archived: %v", err)
	}
}
