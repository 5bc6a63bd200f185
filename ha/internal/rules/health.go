package rules

import (
	"time"

	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// healthGracePeriod is how long a leader may be disabled before the agent acts. A transient
// problem, such as a query that fills the disk and then fails, must not stop the server. A hung
// server or disk gets as long as an unreachable host, and so do failing sessions.
func healthGracePeriod(v *state.View, a *postgres.Ailment) time.Duration {
	if a.Kind == postgres.DiskHangs || a.Kind == postgres.ServerHangs || a.Kind == postgres.SessionsFail {
		return v.Settings.TTL
	}
	return v.Settings.LoopWait
}

// lastingHealthProblem returns the disabling problem that has outlasted its grace period, or nil.
// That of a hung disk also ends with a leader lease that is left to expire. It matters only for a
// server that is down or cannot write.
func lastingHealthProblem(now time.Time, v *state.View) *postgres.Ailment {
	a := actionableHealthProblem(v)
	if a == nil {
		return nil
	}
	end := v.Local.Incapable.Add(healthGracePeriod(v, a))
	if letsKeyExpire(v) {
		end = earliest(end, v.Budget().Rule)
	}
	if v.Before(now, end) {
		return nil
	}
	return a
}
