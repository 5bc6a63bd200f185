package datadir

import (
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// TestFormatsOfOrphans crashes a server in a CLUSTER whose WAL is still in memory. The OID counter
// is first set back as by a wraparound, so that the files of live tables lie ahead of it too.
func TestFormatsOfOrphans(t *testing.T) {
	if testing.Short() {
		t.Skip("starts PostgreSQL")
	}
	pgtest.RunAll(t, func(t *testing.T, binDir string) {
		c := pgtest.Init(t, binDir, "--data-checksums")
		c.Configure(t, "autovacuum = off", "wal_writer_delay = 10s", "wal_buffers = 4MB", "restart_after_crash = off",
			"max_prepared_transactions = 1")
		f := &formats{t: t, c: c, d: &Dir{Path: c.DataDir, Log: slog.New(slog.DiscardHandler)}}
		f.d.Configured = pgtest.Major(t, binDir)
		c.Program(t, "pg_resetwal", "--next-oid=140000", c.DataDir)
		c.Start(t)
		c.Query(t, "CREATE TABLESPACE cold LOCATION '"+t.TempDir()+"'")
		c.Query(t, "CREATE TABLE aged (i int PRIMARY KEY) TABLESPACE cold; "+
			"INSERT INTO aged SELECT generate_series(1, 900)")
		c.Query(t, "VACUUM FULL pg_class")
		c.Stop(t)
		c.Program(t, "pg_resetwal", "--next-oid=50000", c.DataDir)

		c.Start(t) // no checkpoint writes the catalog rows of these tables
		c.Query(t, "CREATE TABLE recent AS SELECT 1")
		c.Query(t, "BEGIN; CREATE TABLE prepared AS SELECT 1; PREPARE TRANSACTION 'p'")
		c.Crash(t)
		if renamed := f.setOrphansAside(); len(renamed) > 0 {
			t.Fatalf("renamed files that are in use: %v", renamed)
		}

		renamed := f.crashUntilOrphaned()
		c.Start(t)
		c.Query(t, "COMMIT PREPARED 'p'")
		c.Query(t, "CREATE TABLE fresh () TABLESPACE cold")
		if file := c.Query(t, "SELECT pg_relation_filenode('fresh')"); !slices.Contains(renamed, orphanPrefix+file) {
			t.Errorf("the next table has file %s, but the orphans are %v", file, renamed)
		}
		if got := c.Query(t, "SELECT count(*) FROM aged, recent, prepared"); got != "900" {
			t.Errorf("%s rows are left", got)
		}
		class := c.Query(t, "SELECT pg_relation_filepath('pg_class')")
		c.Stop(t)
		c.Program(t, "pg_checksums", c.DataDir)

		f.must(os.WriteFile(f.d.Under(class), make([]byte, 8192), 0o600))
		if err := f.d.setOrphansAside(t.Context(), f.compareControl()); err == nil {
			t.Error("an unreadable pg_class was accepted as proof")
		}
	})
}

// crashUntilOrphaned can take several attempts, because the WAL writer may wake up.
func (f *formats) crashUntilOrphaned() []string {
	for range 5 {
		f.c.Start(f.t)
		out, err := exec.Command(filepath.Join(f.c.BinDir, "psql"), "-X", "-d", f.c.ConnString("postgres"), "-c",
			"CLUSTER aged USING aged_pkey; CREATE UNLOGGED TABLE u (); COPY (SELECT) TO PROGRAM 'kill -9 $PPID'",
		).CombinedOutput()
		if err == nil {
			f.t.Fatalf("the backend has survived: %s", out)
		}
		f.c.Ended(f.t)
		if renamed := f.setOrphansAside(); len(renamed) > 0 {
			return renamed
		}
	}
	f.t.Fatal("no orphaned file was found after any crash")
	return nil
}

// setOrphansAside returns the names of all files that have been set aside.
func (f *formats) setOrphansAside() (names []string) {
	f.must(f.d.setOrphansAside(f.t.Context(), f.compareControl()))
	for _, folders := range []string{"base/*/", "pg_tblspc/*/*/*/"} {
		paths, err := filepath.Glob(f.d.Under(folders + orphanPrefix + "*"))
		f.must(err)
		for _, path := range paths {
			names = append(names, filepath.Base(path))
		}
	}
	return names
}
