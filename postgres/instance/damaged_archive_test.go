package instance

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
)

// TestDamagedSegment restarts a standby without its primary. One segment differs between its pg_wal
// and the archive, and the copy with more valid WAL must be replayed.
//
//evidence:c17
func TestDamagedSegment(t *testing.T) {
	const page = 8192
	bin := needServer(t)
	cfg, archive := testConfig(t, bin, "a"), t.TempDir()
	cfg.InitDB = append(cfg.InitDB, "--wal-segsize=1")
	a := newPrimary(t, cfg)
	a.sql("CREATE TABLE public.t (filler text)")
	b := standbyWithArchive(t, a, "b", "cp "+archive+"/%f %p")
	var names []string
	for range 4 {
		a.sql("SELECT pg_catalog.pg_switch_wal()")
		a.sql("INSERT INTO public.t SELECT repeat('x', 1000) FROM generate_series(1, 100)")
		names = append(names, a.sql("SELECT pg_catalog.pg_walfile_name(pg_catalog.pg_current_wal_lsn())"))
	}
	b.awaitRows("400")
	must(t, a.Kill("the host is lost"))
	must(t, b.Kill("the standby crashes"))
	b.awaitExit()

	// write stores the primary's segment in dir, with zeros in the pages from..to.
	write := func(dir, name string, from, to int) {
		wal, err := os.ReadFile(filepath.Join(a.cfg.DataDir, "pg_wal", name))
		must(t, err)
		wal = slices.Replace(wal, from*page, to*page, make([]byte, (to-from)*page)...)
		mustWrite(t, filepath.Join(dir, name), string(wal))
	}
	own := filepath.Join(b.cfg.DataDir, "pg_wal")
	write(archive, names[0], 5, 6) // damaged, and the standby has the complete segment
	write(archive, names[1], 0, 0) // intact, and the standby's is damaged
	write(own, names[1], 5, 6)
	write(archive, names[2], 0, 0) // intact, and the standby has only its beginning
	write(own, names[2], 5, 128)
	mustRemove(t, filepath.Join(own, "archive_status", names[2]+".done"))
	write(archive, names[3], 5, 6) // damaged, and the standby was still receiving it

	b.mustRun(postgres.Task{Kind: postgres.TaskStart})
	must(t, b.promoteOrKill(postgres.Task{Timeline: 2}))
	if got := b.sql("SELECT count(*) FROM public.t"); got != "400" {
		t.Errorf("the promoted standby has %s of 400 rows", got)
	}
}
