package state

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// A change that bypasses the agent is corrected after a grace period.
func TestWrongUpstreamIsDetectedAfterGracePeriod(t *testing.T) {
	receiver := &postgres.Receiver{Status: "streaming", Host: "b", Port: 5432}
	for name, tt := range map[string]struct {
		sql                  postgres.SQLFacts
		signal, paused, want bool
	}{
		"nothing":                     {sql: postgres.SQLFacts{Receiver: receiver}, signal: true},
		"primary_conninfo is emptied": {sql: postgres.SQLFacts{UpstreamChanged: true}, signal: true, want: true},
		"standby.signal is deleted":   {sql: postgres.SQLFacts{Receiver: receiver}, want: true},
		"in maintenance mode":         {sql: postgres.SQLFacts{Receiver: receiver}, paused: true},
		"by a promotion":              {},
	} {
		var v View
		v.Local.Upstream, v.Local.UpstreamSet = &postgres.Upstream{Host: "b", Port: 5432}, true
		v.Settings.Paused, tt.sql.InRecovery = tt.paused, true
		seen := postgres.Observation{
			DataDir: postgres.DataDirReady, Postmaster: &postgres.Postmaster{PID: 1}, Standby: tt.signal, SQL: &tt.sql,
		}
		for i, want := range []bool{false, tt.want} {
			now := time.Unix(1000, 0).Add(time.Duration(i) * wrongUpstreamGrace)
			if v = Fold(now, v, Observed{Sent: now, Observation: seen}); v.HasWrongUpstream() != want {
				t.Errorf("%s, observation %d: HasWrongUpstream is %t", name, i+1, !want)
			}
		}
	}
}
