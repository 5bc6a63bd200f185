package rules

import (
	"testing"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

func TestStartIncludesTheFirstLogin(t *testing.T) {
	silent := postgres.Observation{
		DataDir: postgres.DataDirReady, Postmaster: &postgres.Postmaster{PID: 1}, Standby: true,
	}
	starts, answers, refuses, primary := silent, silent, silent, silent
	starts.Accepting = postgres.AcceptingStarting
	answers.Accepting, answers.SQL = postgres.AcceptingYes, &postgres.SQLFacts{InRecovery: true}
	refuses.Accepting, refuses.Refused = postgres.AcceptingYes, true
	primary.Standby = false
	type history = []postgres.Observation // one every third of a ttl, after a start
	for name, tc := range map[string]struct {
		seen history
		want dcs.State
	}{
		"slow login":           {history{silent, silent}, dcs.StateStarting},
		"no login for a ttl":   {history{silent, silent, silent}, dcs.StateRunning},
		"after a long start":   {history{starts, starts, starts, silent}, dcs.StateStarting},
		"hangs later":          {history{answers, silent}, dcs.StateRunning},
		"a backend crashed":    {history{answers, starts, silent}, dcs.StateStarting},
		"rejects the agent":    {history{refuses}, dcs.StateRunning},
		"was promoted by hand": {history{primary}, dcs.StateRunning},
	} {
		now := testTime
		v := state.View{
			Settings: settings.DefaultSettings(),
			Task:     &state.TaskView{Task: postgres.Task{Kind: postgres.TaskStart}},
		}
		v.Apply(now, state.TaskDone{})
		for _, o := range tc.seen {
			now = now.Add(v.Settings.TTL / 3)
			v.Apply(now, state.Observed{Sent: now, Observation: o})
		}
		if got := State(&v); got != tc.want {
			t.Errorf("%s: the state is %q, want %q", name, got, tc.want)
		}
	}
}
