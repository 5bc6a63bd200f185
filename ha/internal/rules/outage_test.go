package rules

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// The leader key of a is gone at second 1000. b asks for it a second later, and is promoted after
// another one. The ttl is 30 s.
func TestOutageOfLeaderChange(t *testing.T) {
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	committed := func(second int64) func(*state.View) {
		return func(v *state.View) { last := at(second); v.Local.Obs.SQL.ReplayedAt = &last }
	}
	released := func(second uint64) func(*state.View) {
		return func(v *state.View) {
			v.Vacancy.Last = &dcs.Member{Data: dcs.MemberData{TanistCause: "asked", TanistWroteUntil: second * 1000}}
		}
	}
	for name, c := range map[string]struct {
		arrange   func(*state.View)
		seconds   time.Duration
		estimated bool
	}{
		"a lost host under load":        {committed(977), 25, true},
		"a lost host that was idle":     {committed(5), 32, true},
		"a hand-over":                   {released(996), 6, false},
		"a former leader's fast clock":  {released(2000), 2, false},
		"a release that gives no time":  {released(0), 0, false},
		"a leader that nobody has seen": {func(v *state.View) { v.Vacancy.Unseen = true }, 0, false},
		"a clean stop of Patroni":       {func(v *state.View) { v.Vacancy.Ended = true }, 0, false},
		"our own key, lost and regained": {
			func(v *state.View) { v.Vacancy.LastName, v.WroteUntil = "b", at(900) }, 102, false,
		},
	} {
		v := &state.View{Self: state.Self{Name: "b"}, Settings: settings.DefaultSettings()}
		v.Settings.TTL, v.Vacancy = 30*time.Second, state.Vacancy{Since: at(1000), LastName: "a"}
		v.Store.Cluster.Initialize = &dcs.Initialize{SystemID: "7543210987654321001"}
		v.Local.Obs.SQL = &postgres.SQLFacts{}
		c.arrange(v)
		v.Succession = NewSuccession(at(1001), v, "vacant.acquire")
		if e := leaderChangeEvent(at(1002), v); e.Unwritable != c.seconds*time.Second || e.Estimated != c.estimated {
			t.Errorf("%s: %v, estimated: %t", name, e.Unwritable, e.Estimated)
		}
	}
}

// A cluster that moves to an empty DCS in maintenance mode has no outage.
func TestNoOutageOfARunningPrimary(t *testing.T) {
	v := &state.View{Self: state.Self{Name: "b"}, Settings: settings.DefaultSettings()}
	v.Settings.Paused, v.Vacancy.Since, v.Local.Known = true, time.Unix(1000, 0), true
	v.Local.Obs = postgres.Observation{
		DataDir: postgres.DataDirReady, Postmaster: &postgres.Postmaster{PID: 1},
		SQL: &postgres.SQLFacts{}, Accepting: postgres.AcceptingYes,
	}
	v.Succession = NewSuccession(time.Unix(1010, 0), v, "paused.acquire")
	if e := leaderChangeEvent(time.Unix(1017, 0), v); e.Vacant != 0 || e.Promoted != 0 || e.Unwritable != 0 {
		t.Errorf("got %+v", e)
	}
}
