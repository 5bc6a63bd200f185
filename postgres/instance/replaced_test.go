package instance

import (
	"fmt"
	"os"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// TestStoredWALOfACrashedServer crashes a primary with its WAL in various states. What is found in
// pg_wal must never be less than what the server had flushed, or a sound leader would count as
// rolled back. Nor may it be more, or a rollback would be missed.
//
//evidence:c17
func TestStoredWALOfACrashedServer(t *testing.T) {
	needServer(t)
	pgtest.RunAll(t, func(t *testing.T, binDir string) {
		cfg := testConfig(t, binDir, "a")
		cfg.InitDB = append(cfg.InitDB, "--wal-segsize=1")
		cfg.Settings.Parameters["wal_keep_size"], cfg.Settings.Parameters["autovacuum"] = "0", "off"
		a := newPrimary(t, cfg)
		message := func(size int) {
			a.sql(fmt.Sprintf("SELECT pg_logical_emit_message(true, 'x', repeat('x', %d))", size))
		}
		for name, write := range map[string]func(){
			"a few records": func() { message(10) },
			"asynchronous commits": func() {
				a.sql("SELECT set_config('synchronous_commit', 'off', true), pg_logical_emit_message(true, 'x', 'x')")
			},
			"recycled segments": func() { message(5 << 20); a.sql("CHECKPOINT"); message(3 << 19) },
			"a switch":          func() { message(10); a.sql("SELECT pg_switch_wal()") },
		} {
			write()
			flushed := a.observe().SQL.Position()
			a.mustRun(postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopImmediate})
			o := a.observe()
			end, err := a.data.WALEnd(t.Context(), postgres.Position{Timeline: 1, LSN: flushed.LSN})
			pageEnd := end - end%postgres.WALPageSize + postgres.WALPageSize // if the next record has begun
			if err != nil || o.Stored.Timeline != 1 || o.Stored.LSN != end && o.Stored.LSN != pageEnd {
				t.Errorf("%s: flushed %s, records up to %s (%v), stored %s", name, flushed, end, err, o.Stored)
			}
			a.mustRun(postgres.Task{Kind: postgres.TaskStart, AsPrimary: true})
		}
		checkHalfFlushedRecord(t, a, message)
	})
}

// checkHalfFlushedRecord removes the last pages of a long record, as if only its first ones had
// been flushed before the crash.
func checkHalfFlushedRecord(t *testing.T, a *node, message func(size int)) {
	a.sql("SELECT pg_switch_wal()")
	message(10 * postgres.WALPageSize)
	a.mustRun(postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopImmediate})
	o := a.observe()
	size := o.Control.WALSegmentSize
	name, err := postgres.WALFileName(1, o.Stored.LSN, size)
	if err != nil {
		t.Fatal(err)
	}
	path := a.cfg.DataDir + "/pg_wal/" + name
	wal, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	const flushed = 4 * postgres.WALPageSize
	clear(wal[flushed:])
	mustWrite(t, path, string(wal))
	want := o.Stored.LSN - o.Stored.LSN%postgres.LSN(size) + flushed
	if got := a.observe().Stored; got.LSN != want {
		t.Errorf("the WAL was flushed up to %s, and stored is %s", want, got)
	}
	if got, first := a.observe().LastRecordEnd, want-flushed; got < first || got >= first+postgres.WALPageSize {
		t.Errorf("the unfinished record begins in the page at %s, and the last one ends at %s", first, got)
	}
}

// TestMarkOfReplacedData follows the mark through a clone, a backup that is restored by hand, and a
// rewind.
func TestMarkOfReplacedData(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	b := newNode(t, testConfig(t, a.cfg.BinDir, "b"))
	check := func(what string, restored bool, want *postgres.Replaced) {
		t.Helper()
		if o := b.observe(); o.Restored != restored || fmt.Sprint(o.Replaced) != fmt.Sprint(want) {
			t.Fatalf("%s: restored: %v, mark: %v", what, o.Restored, o.Replaced)
		}
	}
	mark := &postgres.Replaced{Until: postgres.Position{Timeline: 3, LSN: 1<<32 + 8}}
	a.mustRun(postgres.Task{Kind: postgres.TaskMark, Replaced: mark})
	b.mustRun(postgres.Task{Kind: postgres.TaskClone, Upstream: a.upstream()})
	check("a clone of marked data", true, &postgres.Replaced{})
	a.mustRun(postgres.Task{Kind: postgres.TaskMark})
	b.mustRun(postgres.Task{Kind: postgres.TaskMark})
	check("a backup", true, nil)
	b.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: a.upstream()})
	check("its first start", false, &postgres.Replaced{})
	b.mustRun(postgres.Task{Kind: postgres.TaskMark, Replaced: mark})
	check("with an end", false, mark)
	b.mustRun(postgres.Task{Kind: postgres.TaskMark, Replaced: &postgres.Replaced{Forked: true}})
	check("forked", false, &postgres.Replaced{Forked: true})

	b.mustRun(postgres.Task{Kind: postgres.TaskPromote})
	b.sql("CREATE TABLE public.diverged ()")
	b.mustRun(postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopImmediate})
	if got := b.observe().Stored; got.Timeline != 2 {
		t.Errorf("after a promotion, the WAL ends at %s", got)
	}
	a.sql("CREATE TABLE public.more ()")
	b.mustRun(postgres.Task{Kind: postgres.TaskRewind, Upstream: a.upstream()})
	check("rewound", false, nil)
}
