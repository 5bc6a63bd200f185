package rules

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// TestAcceptingDuringAStop checks that a switchover that checkpoints first serves clients until the
// server is signalled. Health checks must not turn them away for minutes.
func TestAcceptingDuringAStop(t *testing.T) {
	v := &state.View{Local: state.LocalView{Known: true, Obs: postgres.Observation{
		Postmaster: &postgres.Postmaster{PID: 1}, Accepting: postgres.AcceptingYes, SQL: &postgres.SQLFacts{},
	}}}
	for _, tc := range []struct {
		name  string
		kind  postgres.TaskKind
		why   state.Why
		phase postgres.PhaseName
		want  bool
	}{
		{"before_stop", postgres.TaskStop, state.WhySwitchover, "", true},
		{"told to stop", postgres.TaskStop, state.WhySwitchover, postgres.PhaseSignalled, false},
		{"demotion", postgres.TaskStop, state.WhyDemote, "", false},
		{"promotion", postgres.TaskPromote, "", "", false},
	} {
		v.Task = &state.TaskView{Task: postgres.Task{Kind: tc.kind}, Why: tc.why, Phase: tc.phase}
		if got := IsAcceptingWrites(v); got != tc.want {
			t.Errorf("%s: accepting %v, want %v", tc.name, got, tc.want)
		}
	}
}

// TestAcceptingFollowsObservations checks that the server's replies, and events between two
// observations, decide whether clients may write (safety section 12).
//
//evidence:c11
func TestAcceptingFollowsObservations(t *testing.T) {
	at := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	pm := postgres.Postmaster{PID: 1}
	server := func(accepting postgres.Accepting, refused bool, sql *postgres.SQLFacts) postgres.Observation {
		return postgres.Observation{
			Postmaster: &pm,
			Accepting:  accepting,
			Refused:    refused,
			SQL:        sql,
			Control:    &postgres.Control{State: postgres.ControlInProduction},
		}
	}
	healthy := server(postgres.AcceptingYes, false, &postgres.SQLFacts{})
	observe := func(o postgres.Observation, sent time.Duration) []state.Event {
		id := uint64(sent)
		return []state.Event{
			state.Begun{ID: id, Action: state.Observe{}},
			state.Observed{ID: id, Sent: at.Add(sent), Observation: o},
		}
	}
	backendKilled := []state.Event{state.Disturbed{Postmaster: pm}}
	standby := server(postgres.AcceptingYes, true, nil)
	standby.Control = &postgres.Control{State: postgres.ControlArchiveRecovery}
	for _, tc := range []struct {
		name string
		then []state.Event
		want bool
	}{
		{"nothing has happened", nil, true},
		{"too many connections, or a refused login", observe(server(postgres.AcceptingYes, true, nil), 2), true},
		{"a standby that refuses a login", observe(standby, 2), false},
		{"starting up, in recovery, shutting down", observe(server(postgres.AcceptingStarting, false, nil), 2), false},
		{"silence", observe(server(postgres.AcceptingNo, false, nil), 2), false},
		{"a backend was killed", backendKilled, false},
		{"and the observation began before", append(backendKilled, observe(healthy, 2)...), false},
		{"and it was observed since", append(backendKilled, observe(healthy, 20)...), true},
	} {
		v := state.View{}
		for _, e := range append(observe(healthy, 1), tc.then...) {
			v = state.Fold(at.Add(10), v, e)
		}
		if got := IsAcceptingWrites(&v); got != tc.want {
			t.Errorf("%s: accepting %v, want %v", tc.name, got, tc.want)
		}
	}
}
