package state

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/postgres"
)

func TestLoginOnTheLeaderIsRecorded(t *testing.T) {
	now := time.Unix(1e6, 0)
	for name, c := range map[string]struct {
		age             time.Duration
		isStandby, want bool
	}{
		"sessions work on the leader":      {age: time.Second, want: true},
		"the login was near the promotion": {age: 59 * time.Second},
		"the last login has failed":        {},
		"not promoted yet":                 {age: time.Second, isStandby: true},
	} {
		v := View{Settings: settings.DefaultSettings(), Lease: Lease{State: LeaseHeld, Since: now.Add(-time.Minute)}}
		v = Fold(now, v, Observed{Sent: now, Observation: postgres.Observation{
			Postmaster: &postgres.Postmaster{PID: 1}, SQL: &postgres.SQLFacts{InRecovery: c.isStandby}, LoginAge: c.age,
		}})
		if got := v.Local.Internal.AdmittedAsLeader; got.IsZero() == c.want {
			t.Errorf("%s: recorded %v", name, got)
		}
	}
}
