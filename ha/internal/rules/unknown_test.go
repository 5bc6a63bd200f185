package rules

import (
	"slices"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha/internal/report"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// refusedLeader is a restarted agent whose primary has refused it for that long.
func refusedLeader(since time.Duration) *state.View {
	v := syncLeader()
	v.Sync = state.SyncView{}
	v.Local.Sent = time.Unix(1000, 0)
	v.Local.Known, v.Local.Silent = true, v.Local.Sent.Add(-since)
	v.Local.Obs = postgres.Observation{
		Postmaster: &postgres.Postmaster{PID: 1}, Refused: true,
		Control: &postgres.Control{State: postgres.ControlInProduction},
	}
	return v
}

//evidence:c17
func TestRefusedAgentIsAFinding(t *testing.T) {
	for since, want := range map[time.Duration]bool{time.Second: false, time.Minute: true} {
		all := report.Findings(testTime, refusedLeader(since))
		got := slices.ContainsFunc(all, func(f finding.Finding) bool { return f.Kind == finding.SyncNotManaged })
		if got != want {
			t.Errorf("after %v: %v", since, all)
		}
	}
}

//evidence:c17
func TestRefusedAgentKeepsRestartAfterCrash(t *testing.T) {
	if got := serverSettings(refusedLeader(0)).Parameters["restart_after_crash"]; got != "off" {
		t.Errorf("restart_after_crash is %q: a crashed primary would come back open", got)
	}
}

// TestSyncedCopiesSurviveMissingFacts: the configuration no longer names the slot, and only
// PostgreSQL's synchronization can advance or drop the copy.
func TestSyncedCopiesSurviveMissingFacts(t *testing.T) {
	now, v := time.Unix(1000, 0), refusedLeader(0)
	v.Lease, v.Settings.Postgres.Controlled = state.Lease{}, map[string]string{"wal_level": "logical"}
	v.Local.Obs.SQL = &postgres.SQLFacts{InRecovery: true, Slots: []postgres.Slot{{Name: "cdc", Synced: true}}}
	d := pulseConfigure(now, v)
	if len(d.Do) != 1 || !d.Do[0].(state.Configure).Settings.SyncSlots {
		t.Fatalf("the copy is seen, and not synchronized: %+v", d)
	}
	v.Apply(now, state.Begun{ID: 1, Action: d.Do[0]})
	v.Local.Obs.SQL = nil
	if !serverSettings(v).SyncSlots {
		t.Error("the synchronization ends while the server cannot be asked")
	}
}
