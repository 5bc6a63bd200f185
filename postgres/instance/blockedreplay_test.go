package instance

import (
	"errors"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/internal/server/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

// TestPromotionEndsBlockingQueries: the replay meets a snapshot and then a lock, and may wait for
// ever.
func TestPromotionEndsBlockingQueries(t *testing.T) {
	binDir := needServer(t)
	up := newPrimary(t, testConfig(t, binDir, "up"))
	up.sql("CREATE TABLE public.rows AS SELECT 1 AS n; CREATE TABLE public.locked ()")
	cfg := testConfig(t, binDir, "down")
	cfg.Settings.Parameters["max_standby_streaming_delay"] = "-1"
	cfg.Settings.Parameters["max_standby_archive_delay"] = "-1"
	down := newNode(t, cfg)
	down.mustRun(postgres.Task{Kind: postgres.TaskClone, Upstream: up.upstream()})
	down.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: up.upstream()})
	down.awaitStreaming()
	client := func(sql string) postgres.Conn {
		conn, err := down.localConn.Connect(t.Context(), session.NoTimeout)
		if err == nil {
			t.Cleanup(func() { sqlresult.Close(conn) })
			err = errors.Join(conn.Exec(t.Context(), "SET application_name = client"), conn.Exec(t.Context(), sql))
		}
		if err != nil {
			t.Fatal(err)
		}
		return conn
	}
	client("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT FROM public.rows")
	client("BEGIN; LOCK public.locked IN ACCESS SHARE MODE")
	idle := client("SELECT 1")

	up.sql("DELETE FROM public.rows")
	up.sql("VACUUM public.rows")
	up.sql("DROP TABLE public.locked")
	end := up.sql("SELECT pg_current_wal_flush_lsn()")
	down.eventually("the WAL to arrive", func(postgres.Observation) bool {
		return down.sql("SELECT pg_last_wal_receive_lsn() >= '"+end+"'") == "t"
	})
	defer time.AfterFunc(testTimeout, func() { _ = down.Kill("the test") }).Stop() // a promotion cannot be cancelled
	down.mustRun(postgres.Task{Kind: postgres.TaskPromote})
	if err := idle.Exec(t.Context(), "SELECT 1"); err != nil {
		t.Errorf("a session that blocked nothing was ended: %v", err)
	}
}
