package state

import (
	"cmp"

	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/internal/cluster/takeover"
	"github.com/tanist-ha/tanist/postgres"
)

// Unfitness lists the reasons why this member is unfit that last until somebody repairs them. It
// goes into the member key, so it has no details, whose figures would change all the time.
// rules.Unfitness adds the reasons that end by themselves.
func (v *View) Unfitness() (u takeover.Unfitness) {
	if v.Settings.Watchdog.Mode == settings.WatchdogRequired {
		// An election tries again a ttl after a failure. What is known then is a present defect.
		isMissing := v.WatchdogProblem(v.Watchdog.Failed.Add(v.Settings.TTL)) != ""
		hasFailed := v.WatchdogProblem(v.Watchdog.Failed) != ""
		u = u.WithIf(takeover.WatchdogMissing, isMissing).WithIf(takeover.WatchdogFailed, hasFailed && !isMissing)
	}
	for _, a := range v.Local.Obs.Ails {
		u = u.WithIf(takeover.DiskProblem, a.Kind.Disk()).
			WithIf(takeover.ReloadsIgnored, a.Kind == postgres.ReloadsIgnored).
			WithIf(takeover.PrePromoteMissing, a.Kind == postgres.PrePromoteMissing).
			WithIf(takeover.LocaleMissing, a.Kind == postgres.LocaleMissing)
	}
	sql := v.Local.Obs.SQL
	return u.WithIf(takeover.ReplayDelayed, v.ApplyDelay() > 0).
		WithIf(takeover.ReplayPaused, sql != nil && sql.InRecovery && sql.ReplayPaused)
}

// ApplyDelay is the recovery_min_apply_delay in milliseconds that this member has as a standby.
func (v *View) ApplyDelay() int64 {
	const name = "recovery_min_apply_delay"
	s, role, ofLeader := &v.Settings.Postgres, postgres.RoleReplica, ""
	if v.IsStandbyLeader() {
		role, ofLeader = postgres.RoleStandbyLeader, v.Settings.Standby.ApplyDelay
	}
	value := cmp.Or(ofLeader, s.Parameter(role, name), s.Roles[role].RecoveryConf[name], s.RecoveryConf[name])
	if value == "" {
		return 0
	}
	delay, _ := postgres.ParseInt(value, "ms")
	return delay
}
