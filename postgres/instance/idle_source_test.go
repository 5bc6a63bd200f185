package instance

import (
	"testing"

	"github.com/tanist-ha/tanist/postgres"
)

// With archive_timeout, the WAL of an idle leader ends with a switch.
func TestRewindAfterAWALSwitch(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	b := standbyOf(t, a, "b")
	b.mustRun(postgres.Task{Kind: postgres.TaskPromote})
	b.mustRun(postgres.Task{Kind: postgres.TaskCheckpoint})
	a.sql("CREATE TABLE public.lost (n int)")
	a.mustRun(postgres.Task{Kind: postgres.TaskStop})
	b.sql("VACUUM") // or the queries of pg_rewind would set hint bits, which writes WAL
	b.sql("SELECT pg_switch_wal()")
	a.mustRun(postgres.Task{Kind: postgres.TaskRewind, Upstream: b.upstream()})
	const afterHeader = "SELECT file_offset <= 40 FROM pg_walfile_name_offset(pg_current_wal_insert_lsn())"
	if b.sql(afterHeader) != "f" {
		t.Fatal("the source has no record at the minimum recovery point")
	}
	t.Log("minimum recovery point:", a.observe().Control.MinRecoveryEnd)
	a.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: b.upstream()})
	a.eventually("streaming on timeline 2", streamsOn(2))
}
