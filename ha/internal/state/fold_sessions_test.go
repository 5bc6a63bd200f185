package state

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/postgres"
)

func TestStopForFailingSessionsIsForgotten(t *testing.T) {
	now := time.Unix(1e6, 0)
	for name, c := range map[string]struct {
		stopped, leads, login time.Duration // how long ago
		isStandby, want       bool
	}{
		"sessions work on the leader":      {stopped: time.Hour, leads: time.Minute, login: time.Second, want: true},
		"the stop is recent":               {stopped: 5 * time.Minute, leads: time.Minute, login: time.Second},
		"the login was near the promotion": {stopped: time.Hour, leads: time.Minute, login: 59 * time.Second},
		"the last login has failed":        {stopped: time.Hour, leads: time.Minute},
		"not promoted yet":                 {stopped: time.Hour, leads: time.Minute, login: 1, isStandby: true},
	} {
		before := View{Settings: settings.DefaultSettings(), Lease: Lease{State: LeaseHeld, Since: now.Add(-c.leads)}}
		before.Local.StoppedFor = map[postgres.AilmentKind]time.Time{postgres.SessionsFail: now.Add(-c.stopped)}
		after := Fold(now, before, Observed{Sent: now, Observation: postgres.Observation{
			Postmaster: &postgres.Postmaster{PID: 1}, LoginAge: c.login,
			SQL: &postgres.SQLFacts{InRecovery: c.isStandby},
		}})
		if got := len(after.Local.StoppedFor) == 0; got != c.want || len(before.Local.StoppedFor) != 1 {
			t.Errorf("%s: forgotten: %v; the earlier view has %v", name, got, before.Local.StoppedFor)
		}
	}
}
