package datadir

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

func TestMain(m *testing.M) { pgtest.Main(m) }

const smallSegment = 1 << 20

// TestFormats compares our readers with pg_waldump and pg_controldata after a crash within a
// record, after the recovery that overwrites the rest of that record, and after a clean shutdown.
//
//evidence:c6
func TestFormats(t *testing.T) {
	if testing.Short() {
		t.Skip("starts PostgreSQL")
	}
	pgtest.RunAll(t, func(t *testing.T, binDir string) {
		c := pgtest.Init(t, binDir, "--wal-segsize=1", "--data-checksums")
		c.Configure(t, "autovacuum = off", "wal_buffers = 64kB", "wal_keep_size = 1GB", "max_wal_size = 1GB",
			"max_prepared_transactions = 3")
		f := &formats{t: t, c: c, d: &Dir{Path: c.DataDir, Log: slog.New(slog.DiscardHandler)}}
		f.from = f.compareControl().Checkpoint
		f.crashWithinRecord()

		c.Start(t)
		tablespace := f.writeDecodedRecords()
		c.Crash(t)
		records := f.compareWAL()
		f.checkHas(records, "OVERWRITE_CONTRECORD", "SWITCH", "CHECKPOINT_ONLINE", "subxid ov")
		for oid, want := range map[uint32]bool{tablespace: true, tablespace + 1: false} {
			if got, err := f.d.replaysCreation(f.compareControl(), oid); got != want {
				t.Errorf("the WAL creates tablespace %d: %t (%v)", oid, got, err)
			}
		}
		f.checkUnknownFormats(records[len(records)-1].start)

		c.Start(t)
		c.Stop(t)
		f.compareWAL()
		f.must(f.d.Touch("standby.signal"))
		c.Start(t)
		c.Stop(t)
		if control := f.compareControl(); control.MinRecoveryEnd == 0 {
			t.Errorf("the standby has no minimum recovery point: %+v", control)
		}
	})
}

type formats struct {
	t    *testing.T
	c    *pgtest.Cluster
	d    *Dir
	from postgres.LSN // the first record that is compared
}

// dumped is a line of pg_waldump.
type dumped struct {
	start postgres.LSN
	text  string
}

func (f *formats) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

// find returns the first group of a pattern.
func (f *formats) find(pattern, text string) string {
	f.t.Helper()
	match := regexp.MustCompile(pattern).FindStringSubmatch(text)
	if match == nil {
		f.t.Fatalf("%q is not in: %s", pattern, text)
	}
	return match[1]
}

func (f *formats) lsnAfter(label, text string) postgres.LSN {
	f.t.Helper()
	lsn, err := postgres.ParseLSN(f.find(label+` *([0-9A-F]+/[0-9A-F]+)`, text))
	f.must(err)
	return lsn
}

// crashWithinRecord writes a record that is longer than the WAL buffers, and that no commit
// flushes. A record of the background writer may, so it can take several attempts.
func (f *formats) crashWithinRecord() {
	for range 5 {
		f.c.Start(f.t)
		f.c.Query(f.t, "SELECT pg_switch_wal()")
		f.c.Query(f.t, "SELECT pg_logical_emit_message(true, 'x', repeat('x', 900000))")
		f.c.Query(f.t, "BEGIN; SELECT pg_logical_emit_message(false, 'x', repeat('x', 400000)); ROLLBACK")
		f.c.Crash(f.t)
		f.compareWAL()
		crash, err := f.d.ReadCrash(f.t.Context(), f.compareControl())
		if f.must(err); crash.Unfinished {
			return
		}
	}
	f.t.Fatal("no crash has left an unfinished record")
}

// writeDecodedRecords writes each kind of record whose contents we read.
func (f *formats) writeDecodedRecords() (tablespace uint32) {
	f.c.Query(f.t, "CREATE TABLE t AS SELECT generate_series(1, 100) i")
	f.c.Query(f.t, "REINDEX INDEX pg_class_oid_index")
	f.c.Query(f.t, "CHECKPOINT")
	f.c.Query(f.t, "BEGIN;"+strings.Repeat("SAVEPOINT s; INSERT INTO t VALUES (0);", 70)+"CHECKPOINT; COMMIT")
	f.c.Query(f.t, "SELECT pg_switch_wal()")
	f.c.Query(f.t, "CREATE TABLESPACE cold LOCATION '"+f.t.TempDir()+"'")
	_, err := fmt.Sscan(f.c.Query(f.t, "SELECT oid FROM pg_tablespace WHERE spcname = 'cold'"), &tablespace)
	f.must(err)
	return tablespace
}

func (f *formats) compareControl() *postgres.Control {
	f.t.Helper()
	want, err := postgres.ParseControlData(f.c.Program(f.t, "pg_controldata", f.d.Path))
	f.must(err)
	if got, ok := f.d.peekControl(); !ok || got != want || f.d.SystemID() != want.SystemID {
		f.t.Fatalf("decoded %+v (%t), and pg_controldata prints %+v", got, ok, want)
	}
	return &want
}

// dump returns the records that end at or before a position.
func (f *formats) dump(end postgres.LSN) (records []dumped) {
	cmd := exec.Command(filepath.Join(f.c.BinDir, "pg_waldump"), "-p", f.d.Under("pg_wal"),
		"-s", f.from.String(), "-e", end.String())
	out, err := cmd.Output() // it fails at the end of the WAL
	for line := range strings.Lines(string(out)) {
		if strings.HasPrefix(line, "rmgr:") {
			line = line[:min(len(line), 500)]
			records = append(records, dumped{f.lsnAfter("lsn:", line), line})
		}
	}
	if len(records) == 0 {
		f.t.Fatalf("pg_waldump prints no record: %v", err)
	}
	return records
}

func (f *formats) checkHas(records []dumped, texts ...string) {
	for _, text := range texts {
		if !slices.ContainsFunc(records, func(r dumped) bool { return strings.Contains(r.text, text) }) {
			f.t.Errorf("the test has not produced a record with %q", text)
		}
	}
}

// compareWAL checks each record, and each way in which we find the end of the WAL.
func (f *formats) compareWAL() []dumped {
	records, control := f.dump(1<<32), f.compareControl()
	r := &walReader{dir: f.d.Under("pg_wal"), timeline: 1, segmentSize: smallSegment}
	defer r.close()
	end := f.from
	for _, want := range records {
		got, err := r.record(end)
		if err != nil || got.start != want.start {
			f.t.Fatalf("after %s we read %+v (%v), and pg_waldump prints %s", end, got, err, want.text)
		}
		f.compareContents(r, got, want.text)
		end = got.end
	}
	if len(f.dump(end)) != len(records) || len(f.dump(end-8)) != len(records)-1 {
		f.t.Errorf("for pg_waldump, the last record does not end at %s", end)
	}
	if got, err := f.d.WALEnd(f.t.Context(), f.firstEnd()); got != end || err != nil {
		f.t.Errorf("WALEnd is %s (%v), want %s", got, err, end)
	}
	redo, stored, err := f.d.RecoveryRange(f.t.Context(), control)
	f.must(err)
	if want := f.lsnAfter("REDO location:", f.c.Program(f.t, "pg_controldata", f.d.Path)); redo != want {
		f.t.Errorf("the recovery begins at %s, want %s", redo, want)
	}
	if got, err := f.d.LastRecordEnd(control, stored); got != end || stored.LSN < end || err != nil {
		f.t.Errorf("Stored is %s and LastRecordEnd %s (%v), want %s", stored, got, err, end)
	}
	return records
}

// firstEnd is the end of initdb's shutdown checkpoint.
func (f *formats) firstEnd() postgres.Position {
	read := f.d.walReader(postgres.Control{Timeline: 1, WALSegmentSize: smallSegment})
	end, err := postgres.CheckpointEnd(f.from, smallSegment, read)
	f.must(err)
	return postgres.Position{Timeline: 1, LSN: end}
}

func (f *formats) compareContents(r *walReader, record walRecord, text string) {
	var redo postgres.LSN
	isShutdown := strings.Contains(text, "CHECKPOINT_SHUTDOWN")
	if isShutdown || strings.Contains(text, "CHECKPOINT_ONLINE") {
		redo = f.lsnAfter("redo", text)
	}
	if got, err := r.redoOf(record); got != redo || err != nil {
		f.t.Errorf("the redo position is %s (%v) in %s", got, err, text)
	}
	var got SnapshotScan
	want := SnapshotScan{isReady: isShutdown || strings.Contains(text, "RUNNING_XACTS")}
	if strings.Contains(text, "subxid ov") {
		want = SnapshotScan{isPending: true}
		_, err := fmt.Sscan(f.find(`nextXid (\d+)`, text), &want.nextXID)
		f.must(err)
	}
	if err := got.apply(r, record); !reflect.DeepEqual(got, want) || err != nil {
		f.t.Errorf("the running transactions are %+v (%v) after %s", got, err, text)
	}
}

// checkUnknownFormats changes the page header of the last segment, as another version might.
func (f *formats) checkUnknownFormats(last postgres.LSN) {
	name, err := postgres.WALFileName(1, last, smallSegment)
	f.must(err)
	path, control := filepath.Join(f.d.Under("pg_wal"), name), f.compareControl()
	wal, err := os.ReadFile(path)
	f.must(err)
	for field, at := range map[string]int{"magic number": 0, "flag": 2, "page size": 37} {
		changed := slices.Clone(wal)
		changed[at] ^= 0x80
		f.must(os.WriteFile(path, changed, 0o600))
		if end, err := f.d.WALEnd(f.t.Context(), f.firstEnd()); !errors.Is(err, errWALFormat) {
			f.t.Errorf("with an unknown %s, WALEnd is %s (%v)", field, end, err)
		}
		if end, err := f.d.Stored(control); !errors.Is(err, errWALFormat) {
			f.t.Errorf("with an unknown %s, Stored is %s (%v)", field, end, err)
		}
	}
	f.must(os.WriteFile(path, wal, 0o600))
}
