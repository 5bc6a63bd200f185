package instance

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// TestStandbyIsWokenWhenItsPrimaryReturns crashes the primary of a standby that would sleep for an
// hour. The standby streams again after one more visit to the archive: the one that PostgreSQL
// would have made after its sleep.
func TestStandbyIsWokenWhenItsPrimaryReturns(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	cfg := testConfig(t, a.cfg.BinDir, "b")
	requests := cfg.DataDir + ".requests"
	cfg.Settings.Parameters["wal_retrieve_retry_interval"] = "1h"
	cfg.Settings.Parameters["restore_command"] = "echo %f >> " + requests + "; false"
	b := newNode(t, cfg)
	b.mustRun(postgres.Task{Kind: postgres.TaskClone, Upstream: a.upstream()})
	b.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: a.upstream()})
	// After each failed attempt, PostgreSQL looks for a newer timeline.
	failedAttempts := func() int {
		text, err := os.ReadFile(requests)
		if err != nil {
			t.Fatal(err)
		}
		return strings.Count(string(text), "00000002.history")
	}
	const sleeps = "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'RecoveryRetrieveRetryInterval'"
	const lasted = `SELECT count(*) FROM pg_stat_activity
 WHERE backend_type = 'walreceiver' AND backend_start < now() - interval '1 s'`
	b.awaitStreaming()
	for crash := 1; crash <= 2; crash++ {
		b.eventually("it has streamed for a while", func(postgres.Observation) bool { return b.sql(lasted) == "1" })
		a.mustRun(postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopImmediate})
		b.eventually("it sleeps", func(postgres.Observation) bool { return b.sql(sleeps) == "1" })
		before := failedAttempts()
		a.mustRun(postgres.Task{Kind: postgres.TaskStart, AsPrimary: true})
		end := a.observe().SQL.Flush
		b.eventually("it streams again", func(o postgres.Observation) bool {
			return o.SQL.Receiver != nil && o.SQL.Received >= end
		})
		if more := failedAttempts() - before; more != 0 {
			t.Errorf("crash %d: the standby was woken %d times in vain", crash, more)
		}
	}
}

func TestOnlyASynchronousStandbyProbesOften(t *testing.T) {
	for _, c := range []struct {
		isSynchronous func() bool
		waited, want  time.Duration
	}{
		{nil, 0, urgentProbePause},
		{func() bool { return true }, 0, urgentProbePause},
		{func() bool { return true }, 800 * time.Millisecond, 100 * time.Millisecond},
		{func() bool { return false }, 800 * time.Millisecond, relaxedProbePause},
		{func() bool { return false }, time.Minute, longestProbePause},
	} {
		i := &Instance{cfg: Config{IsSynchronous: c.isSynchronous}}
		if got := i.probePause(c.waited); got != c.want {
			t.Errorf("after %v: a pause of %v, want %v", c.waited, got, c.want)
		}
	}
}
