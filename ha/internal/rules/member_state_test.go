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
	starts, answers, refuses, primary, timesOut := silent, silent, silent, silent, silent
	timesOut.Accepting = postgres.AcceptingYes
	starts.Accepting = postgres.AcceptingStarting
	answers.Accepting, answers.SQL = postgres.AcceptingYes, &postgres.SQLFacts{InRecovery: true}
	refuses.Accepting, refuses.Refused = postgres.AcceptingYes, true
	primary.Standby = false
	type history = []*postgres.Observation // one every half ttl; nil is a lost session
	for name, tc := range map[string]struct {
		seen history
		want dcs.State
	}{
		"slow login":           {history{&silent, &silent}, dcs.StateStarting},
		"slow first query":     {history{&silent, &timesOut}, dcs.StateStarting},
		"no query for a ttl":   {history{&timesOut, &timesOut, &timesOut}, dcs.StateRunning},
		"no login for a ttl":   {history{&silent, &silent, &silent}, dcs.StateRunning},
		"after a long start":   {history{&starts, &starts, &starts, &silent}, dcs.StateStarting},
		"hangs later":          {history{&answers, &silent}, dcs.StateRunning},
		"a backend crashed":    {history{&answers, nil, &silent}, dcs.StateStarting},
		"rejects the agent":    {history{&refuses}, dcs.StateRunning},
		"was promoted by hand": {history{&primary}, dcs.StateRunning},
	} {
		now, v := testTime, state.View{Settings: settings.DefaultSettings()}
		for _, o := range tc.seen {
			if now = now.Add(v.Settings.TTL / 2); o == nil {
				v.Apply(now, state.Disturbed{Postmaster: *silent.Postmaster})
			} else {
				v.Apply(now, state.Observed{Sent: now, Observation: *o})
			}
		}
		if got := PolledState(&v); got != tc.want {
			t.Errorf("%s: a poll gets the state %q, want %q", name, got, tc.want)
		}
		if got := Member(&v).State; got != dcs.StateRunning {
			t.Errorf("%s: the member key says %q, so strict mode cannot use this standby", name, got)
		}
	}
}
