package instance

import (
	"testing"

	"github.com/tanist-ha/tanist/postgres"
)

// TestDelayedStandbyAwaitsNoWAL distinguishes a standby that waits out its delay from one that
// lacks WAL.
//
//evidence:c14
func TestDelayedStandbyAwaitsNoWAL(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	b := standbyOf(t, a, "b")
	s := b.settings()
	s.RecoveryConf = map[string]string{"recovery_min_apply_delay": "1h"}
	b.configure(s)
	a.sql("CREATE TABLE public.t ()")
	a.mustRun(postgres.Task{Kind: postgres.TaskStop})
	b.eventually("the replay is delayed", func(postgres.Observation) bool {
		return b.sql("SELECT wait_event FROM pg_stat_activity WHERE backend_type = 'startup'") == "RecoveryApplyDelay"
	})
	if b.observe().SQL.AwaitsWAL {
		t.Error("a delayed standby is said to wait for WAL")
	}
	s.RecoveryConf = nil
	b.configure(s)
	b.eventually("it waits for WAL", func(o postgres.Observation) bool { return o.SQL != nil && o.SQL.AwaitsWAL })
}
