package instance

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
)

// A former primary that rejoins without a rewind has a file with the number of its successor's
// next table. TestFormatsOfOrphans shows that a real crash leaves such a file.
func TestOrphanedFileIsNotReused(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	a.sql("CREATE TABLE public.secret AS SELECT generate_series(1, 2000) i")
	b := standbyOf(t, a, "b")
	rows, err := os.ReadFile(filepath.Join(a.cfg.DataDir, a.sql("SELECT pg_relation_filepath('public.secret')")))
	if err != nil {
		t.Fatal(err)
	}
	b.awaitStreaming()
	a.mustRun(postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopFast})
	b.mustRun(postgres.Task{Kind: postgres.TaskPromote})
	b.sql("CREATE TABLE public.fresh AS SELECT 1 i")
	mustWrite(t, filepath.Join(a.cfg.DataDir, b.sql("SELECT pg_relation_filepath('public.fresh')")), string(rows))

	a.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: b.upstream()})
	a.eventually("the new table", func(postgres.Observation) bool {
		return a.sql("SELECT to_regclass('public.fresh') IS NOT NULL") == "t"
	})
	if got := a.sql("SELECT count(*) FROM public.fresh"); got != "1" {
		t.Errorf("one row was inserted, and the former primary has %s", got)
	}
}
