package rules

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// The backends of a crashed primary may still acknowledge commits, whether or not this agent has
// seen that primary run.
func TestLeftoversOfUnseenPrimaryAreKilled(t *testing.T) {
	files := func(state postgres.ControlState, standby bool) postgres.Observation {
		return postgres.Observation{
			DataDir: postgres.DataDirReady,
			Control: &postgres.Control{State: state},
			Standby: standby,
		}
	}
	crashed, standby := files(postgres.ControlInProduction, false), files(postgres.ControlArchiveRecovery, true)
	for name, tc := range map[string]struct {
		seen []postgres.Observation
		want bool
	}{
		"crashed before the agent started":    {[]postgres.Observation{crashed}, true},
		"promoted by hand between two checks": {[]postgres.Observation{standby, crashed}, true},
		"shut down":                           {[]postgres.Observation{files(postgres.ControlShutDown, false)}, false},
		"a crashed standby":                   {[]postgres.Observation{standby}, false},
	} {
		var v state.View
		for i, o := range tc.seen {
			v.Apply(time.Unix(int64(i), 0), state.Observed{Observation: o})
		}
		if v.Local.Unswept != tc.want {
			t.Errorf("%s: to be swept: %v", name, v.Local.Unswept)
		}
	}
}

// One transaction costs one read, however many keys it writes. Every other hint costs another.
func TestHintsOfOneTransaction(t *testing.T) {
	for name, tc := range map[string]struct {
		hint dcs.Hint
		read bool
	}{
		"the same transaction": {dcs.Hint{Key: "sync", Version: 7, Put: true}, false},
		"a later one":          {dcs.Hint{Key: "sync", Version: 8, Put: true}, true},
		"a restored store":     {dcs.Hint{Key: "sync", Version: 3, Put: true}, true},
		"no version":           {dcs.Hint{Key: "sync", Put: true}, true},
		"merged hints":         {dcs.Hint{Version: 7}, true},
	} {
		var v state.View
		now := time.Unix(1, 0)
		v.Apply(now, state.Hinted{Hint: dcs.Hint{Key: "leader", Version: 7, Put: true}})
		v.Apply(now, state.Begun{ID: 1, Sent: now, Action: state.LoadCluster{}})
		v.Apply(now, state.Hinted{Hint: tc.hint})
		if v.Store.Urgent != tc.read {
			t.Errorf("%s: read again: %v", name, v.Store.Urgent)
		}
	}
}

// A new agent finds synchronous_standby_names emptied by hand. When the operator restores them, it
// must not empty them again.
func TestRestoredSyncNamesStay(t *testing.T) {
	var v state.View
	v.Settings.Sync.Mode = "on"
	for i, names := range []string{"", "", "b", "b"} {
		o := postgres.Observation{
			Postmaster: &postgres.Postmaster{PID: 1},
			SQL:        &postgres.SQLFacts{SynchronousStandbyNames: names},
		}
		v.Apply(time.Unix(int64(i), 0), state.Observed{Observation: o})
		v.Configured.Done = v.Configured.Version
	}
	if got := serverSettings(&v).Parameters["synchronous_standby_names"]; got != "b" {
		t.Errorf("the server is given %q", got)
	}
}

// Between the end of a task and the next observation, the member key must not fall back to what the
// server was before.
func TestNoStepBackAfterATask(t *testing.T) {
	after := func(kind postgres.TaskKind, o postgres.Observation) dcs.MemberData {
		o.DataDir = postgres.DataDirReady
		v := state.View{
			Local: state.LocalView{Known: true, Obs: o},
			Task:  &state.TaskView{Task: postgres.Task{Kind: kind}},
		}
		v.Apply(time.Unix(1, 0), state.TaskDone{})
		return Member(&v)
	}
	standby := postgres.Observation{Postmaster: &postgres.Postmaster{PID: 1}, SQL: &postgres.SQLFacts{InRecovery: true}}
	if m := after(postgres.TaskPromote, standby); m.Role != dcs.RolePromoted {
		t.Errorf("after a promotion the role is %q", m.Role)
	}
	if m := after(postgres.TaskStart, postgres.Observation{}); m.State != dcs.StateStarting {
		t.Errorf("after a start the state is %q", m.State)
	}
}
