package instance

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

func TestPromotionEndsBlockingQueries(t *testing.T) {
	down, checkSessions := startBlockedStandby(t)
	defer time.AfterFunc(testTimeout, func() { _ = down.Kill("the test") }).Stop() // a promotion cannot be cancelled
	down.mustRun(postgres.Task{Kind: postgres.TaskPromote})
	checkSessions()
}

func TestUnblockReplay(t *testing.T) {
	down, checkSessions := startBlockedStandby(t)
	down.eventually("the conflict", func(o postgres.Observation) bool { return o.SQL != nil && o.SQL.ReplayBlocked })
	down.mustRun(postgres.Task{Kind: postgres.TaskUnblockReplay})
	down.eventually("the end of the replay", func(o postgres.Observation) bool {
		return o.SQL != nil && o.SQL.AwaitsWAL && !o.SQL.ReplayBlocked
	})
	checkSessions()

	// Without a conflict, the task terminates nothing.
	reader := down.client("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT FROM public.rows")
	down.mustRun(postgres.Task{Kind: postgres.TaskUnblockReplay})
	if err := reader.Exec(t.Context(), "SELECT 1"); err != nil {
		t.Errorf("a query that blocked nothing was terminated: %v", err)
	}
}

// startBlockedStandby returns a standby whose replay meets a snapshot and then a lock, and may wait
// for ever. checkSessions checks that the log names their queries, and that an idle session lives.
func startBlockedStandby(t *testing.T) (down *node, checkSessions func()) {
	binDir := needServer(t)
	up := newPrimary(t, testConfig(t, binDir, "up"))
	up.sql("CREATE TABLE public.rows AS SELECT 1 AS n; CREATE TABLE public.locked ()")
	cfg := testConfig(t, binDir, "down")
	cfg.Settings.Parameters["max_standby_streaming_delay"] = "-1"
	cfg.Settings.Parameters["max_standby_archive_delay"] = "-1"
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { log.Close() })
	cfg.Logger = slog.New(slog.NewMultiHandler(cfg.Logger.Handler(), slog.NewTextHandler(log, nil)))
	down = newNode(t, cfg)
	down.mustRun(postgres.Task{Kind: postgres.TaskClone, Upstream: up.upstream()})
	down.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: up.upstream()})
	down.awaitStreaming()
	down.client("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT FROM public.rows")
	down.client("BEGIN; LOCK public.locked IN ACCESS SHARE MODE")
	idle := down.client("SELECT 1")

	up.sql("DELETE FROM public.rows")
	up.sql("VACUUM public.rows")
	up.sql("DROP TABLE public.locked")
	end := up.sql("SELECT pg_current_wal_flush_lsn()")
	down.eventually("the WAL to arrive", func(postgres.Observation) bool {
		return down.sql("SELECT pg_last_wal_receive_lsn() >= '"+end+"'") == "t"
	})
	return down, func() {
		if err := idle.Exec(t.Context(), "SELECT 1"); err != nil {
			t.Errorf("a session that blocked nothing was ended: %v", err)
		}
		down.eventually("the queries in the log", func(postgres.Observation) bool {
			text, _ := os.ReadFile(log.Name())
			return strings.Contains(string(text), "FROM public.rows") && strings.Contains(string(text), "LOCK public")
		})
	}
}
