package instance

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
)

// A former primary has a file with the number of its successor's next table. TestFormatsOfOrphans
// shows that a real crash leaves such a file.
func TestOrphanedFileIsNotReused(t *testing.T) {
	t.Parallel()
	t.Run("start", func(t *testing.T) { rejoinWithOrphan(t, false) })
	t.Run("rewind", func(t *testing.T) { rejoinWithOrphan(t, true) })
}

func rejoinWithOrphan(t *testing.T, diverges bool) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	a.sql("CREATE TABLE public.secret AS SELECT generate_series(1, 2000) i")
	b := standbyOf(t, a, "b")
	rows, err := os.ReadFile(filepath.Join(a.cfg.DataDir, a.sql("SELECT pg_relation_filepath('public.secret')")))
	if err != nil || len(rows) == 0 {
		t.Fatalf("read %d bytes: %v", len(rows), err)
	}
	b.awaitStreaming()
	stop, promote := postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopFast}, postgres.TaskPromote
	if diverges {
		b.mustRun(postgres.Task{Kind: promote})
		a.mustRun(stop)
	} else {
		a.mustRun(stop)
		b.mustRun(postgres.Task{Kind: promote})
	}
	b.sql("CREATE TABLE public.fresh AS SELECT 1 i")
	file := b.sql("SELECT pg_relation_filepath('public.fresh')")
	mustWrite(t, filepath.Join(a.cfg.DataDir, file), string(rows))
	if diverges {
		// From PostgreSQL 16 on, COPY leaves such empty pages, for which there is no WAL.
		if err := os.Truncate(filepath.Join(b.cfg.DataDir, file), int64(len(rows))); err != nil {
			t.Fatal(err)
		}
		b.sql("CHECKPOINT")
		a.mustRun(postgres.Task{Kind: postgres.TaskRewind, Upstream: b.upstream()})
	}

	a.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: b.upstream()})
	a.eventually("the new table", func(postgres.Observation) bool {
		return a.sql("SELECT to_regclass('public.fresh') IS NOT NULL") == "t"
	})
	if got := a.sql("SELECT count(*) FROM public.fresh"); got != "1" {
		t.Errorf("one row was inserted, and the former primary has %s", got)
	}
}
