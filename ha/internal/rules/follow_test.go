package rules

import (
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// A leader that is stopped for a switchover refuses the comparison. That is a warning only if it
// lasts.
func TestFailedComparisonIsNoWarningAtFirst(t *testing.T) {
	const refusal = "the database system is shutting down"
	v := state.View{Settings: settings.DefaultSettings()}
	v.Local.Obs.Control = &postgres.Control{State: postgres.ControlShutDown, Timeline: 1, Checkpoint: 100}
	for since, want := range map[time.Duration]bool{2 * time.Second: false, lineageTimeout: true} {
		v.Rejoin = state.Rejoin{At: testTime, Tries: 4, First: testTime.Add(-since), Problem: refusal}
		if d := followLineage(testTime, &v); !d.matched || IsFailure(d) != want {
			t.Errorf("after %v: %+v", since, d)
		}
	}
}

// Nobody can write while a demoted server is down: the other cluster is promoted only afterwards.
func TestDemotedServerAsksItsSourceOnce(t *testing.T) {
	v := state.View{Settings: settings.Settings{StandbyCluster: true}, Lease: state.Lease{State: state.LeaseHeld}}
	stop := &state.TaskResult{Why: state.WhyStandby, At: testTime.Add(-time.Second)}
	v.Results = map[postgres.TaskKind]*state.TaskResult{postgres.TaskStop: stop}
	if lineageCheckTimedOut(testTime, &v) {
		t.Error("the source is not asked at all")
	}
	v.Rejoin = state.Rejoin{At: testTime, Tries: 1, First: testTime}
	if !lineageCheckTimedOut(testTime, &v) {
		t.Error("the server stays down for a source without a primary")
	}
	v.Results[postgres.TaskStart] = &state.TaskResult{At: testTime}
	if lineageCheckTimedOut(testTime, &v) {
		t.Error("a later start does not wait for the comparison")
	}
}

func TestSecondDemotionAsksItsSourceAgain(t *testing.T) {
	v := state.View{Lease: state.Lease{State: state.LeaseHeld}, Rejoin: state.Rejoin{Tries: 1, First: testTime}}
	state.FoldSettings(testTime.Add(time.Hour), &v, settings.Settings{StandbyCluster: true})
	if lineageCheckTimedOut(testTime.Add(time.Hour), &v) {
		t.Error("the attempt of an earlier demotion counts")
	}
}

// The advice must not be to set use_pg_rewind where that is on.
func TestWhyNotRewindable(t *testing.T) {
	var v state.View
	v.Local.Obs.Control = &postgres.Control{}
	if got := whyNotRewindable(&v); !strings.Contains(got, "set use_pg_rewind") {
		t.Errorf("with use_pg_rewind off: %q", got)
	}
	v.Settings.Postgres.UsePgRewind = true
	if got := whyNotRewindable(&v); !strings.Contains(got, "checksums") || strings.Contains(got, "use_pg_rewind") {
		t.Errorf("without checksums: %q", got)
	}
	v.Local.Obs.Control.WALLogHints = true
	if got := whyNotRewindable(&v); got != "" {
		t.Errorf("with wal_log_hints: %q", got)
	}
}
