package instance

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

const smallSegment = 1 << 20

// TestFetchWAL crashes a primary whose standby is missing several segments, the first of which is
// switched.
//
//evidence:c8
//tier:newest
func TestFetchWAL(t *testing.T) {
	needServer(t)
	pgtest.RunAll(t, func(t *testing.T, binDir string) {
		cfg := testConfig(t, binDir, "a")
		cfg.InitDB = append(cfg.InitDB, "--wal-segsize=1")
		cfg.Settings.Parameters["max_wal_size"], cfg.Settings.Parameters["wal_keep_size"] = "1GB", "64MB"
		a := newPrimary(t, cfg)
		b := standbyOf(t, a, "b")
		b.awaitStreaming()
		a.sql("CREATE TABLE public.t (n int)")
		a.sql("SELECT pg_switch_wal()")
		switched := a.observe().SQL.Flush
		b.eventually("the switch is replayed", func(o postgres.Observation) bool {
			return o.SQL != nil && o.SQL.Replayed >= switched
		})
		b.mustRun(postgres.Task{Kind: postgres.TaskFollow})
		b.eventually("no stream", func(o postgres.Observation) bool { return o.SQL != nil && o.SQL.Receiver == nil })
		a.sql("INSERT INTO public.t SELECT generate_series(1, 40000)")
		crash := a.mustRun(postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopImmediate}).Crash
		if crash == nil {
			t.Fatal("the stop has not described the crash")
		}
		end := crash.End

		checkBadDownloads(t, a, b, end)
		if err := fetchWAL(a, b, end, func(wal []byte) []byte { return wal }); err != nil {
			t.Fatal(err)
		}
		if rows := b.sql("SELECT count(*) FROM public.t"); rows != "40000" {
			t.Errorf("the standby has %s rows", rows)
		}
		checkFetchedSegments(t, a, b, switched-1, end.LSN)

		b.mustRun(postgres.Task{Kind: postgres.TaskPromote})
		b.sql("INSERT INTO public.t VALUES (0)")
		a.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: b.upstream()})
		a.eventually("the new timeline continues the former primary's WAL", func(postgres.Observation) bool {
			rows, _ := a.trySQL("SELECT count(*) FROM public.t")
			return rows == "40001"
		})
	})
}

// TestWALOfAFailedRecoveryIsSent keeps a crashed primary from replaying its last WAL, as a full
// disk would. A standby can replay it all the same.
//
//evidence:c8
func TestWALOfAFailedRecoveryIsSent(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	b := standbyOf(t, a, "b")
	b.awaitStreaming()
	b.mustRun(postgres.Task{Kind: postgres.TaskFollow})
	b.eventually("no stream", func(o postgres.Observation) bool { return o.SQL != nil && o.SQL.Receiver == nil })
	a.sql("CREATE TABLE public.t AS SELECT generate_series(1, 1000)")
	table := filepath.Join(a.cfg.DataDir, a.sql("SELECT pg_relation_filepath('public.t')"))
	a.mustRun(postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopImmediate})
	a.must(os.Remove(table))
	a.must(os.Mkdir(table, 0o700))
	if _, err := a.tryRun(postgres.Task{Kind: postgres.TaskStart, AsPrimary: true}); err == nil {
		t.Fatal("the recovery has not failed")
	}
	o := a.eventually("the server is down", func(o postgres.Observation) bool { return o.Postmaster == nil })
	if o.Control.State != postgres.ControlCrashRecovery {
		t.Errorf("after a failed recovery, pg_control says %q", o.Control.State)
	}
	end := postgres.Position{Timeline: o.Stored.Timeline, LSN: o.LastRecordEnd}
	b.must(fetchWAL(a, b, end, func(wal []byte) []byte { return wal }))
	if rows := b.sql("SELECT count(*) FROM public.t"); rows != "1000" {
		t.Errorf("the standby has %s rows", rows)
	}
}

func segmentPath(t *testing.T, n *node, at postgres.LSN) string {
	name, err := postgres.WALFileName(1, at, smallSegment)
	if err != nil {
		t.Fatal(err)
	}
	return filepath.Join(n.cfg.DataDir, "pg_wal", name)
}

// fetchWAL lets b fetch what a sends, after change has had it.
func fetchWAL(a, b *node, end postgres.Position, change func([]byte) []byte) error {
	ctx, cancel := testContext()
	defer cancel()
	return b.FetchWAL(ctx, end, func(from postgres.LSN) (io.ReadCloser, error) {
		var wal bytes.Buffer
		err := a.SendWAL(ctx, from, end, &wal)
		return io.NopCloser(bytes.NewReader(change(wal.Bytes()))), err
	})
}

// checkBadDownloads checks that nothing of them reaches pg_wal.
func checkBadDownloads(t *testing.T, a, b *node, end postgres.Position) {
	readWAL := func() (all []byte) {
		paths, _ := filepath.Glob(filepath.Join(b.cfg.DataDir, "pg_wal", "[0x]*"))
		for _, path := range paths {
			content, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			all = append(all, content...)
		}
		return all
	}
	before := readWAL()
	for complaint, change := range map[string]func([]byte) []byte{
		"download the WAL":            func(wal []byte) []byte { return wal[:len(wal)-1] },
		"differs from this standby's": func(wal []byte) []byte { wal[44]++; return wal },
		"is valid up to":              func(wal []byte) []byte { clear(wal[len(wal)-5000:][:100]); return wal },
	} {
		wantError(t, fetchWAL(a, b, end, change), complaint)
	}
	if !bytes.Equal(readWAL(), before) {
		t.Fatal("a bad download has changed pg_wal")
	}
}

// checkFetchedSegments checks that complete segments are the primary's and count as archived, and
// that the last one has no archive status.
func checkFetchedSegments(t *testing.T, a, b *node, from, end postgres.LSN) {
	for at := from; at/smallSegment <= end/smallSegment; at += smallSegment {
		path, isComplete := segmentPath(t, b, at), at/smallSegment < end/smallSegment
		marks, _ := filepath.Glob(filepath.Join(filepath.Dir(path), "archive_status", filepath.Base(path)+".*"))
		if isComplete != (len(marks) == 1 && filepath.Ext(marks[0]) == ".done") || !isComplete && marks != nil {
			t.Errorf("%s is complete: %t, and has the status %v", path, isComplete, marks)
		}
		theirs, errTheirs := os.ReadFile(segmentPath(t, a, at))
		ours, err := os.ReadFile(path)
		if err != nil || errTheirs != nil || len(ours) != smallSegment || isComplete && !bytes.Equal(ours, theirs) {
			t.Errorf("%s differs from the primary's: %v, %v", path, err, errTheirs)
		}
	}
}
