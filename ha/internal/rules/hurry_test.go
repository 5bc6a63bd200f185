package rules

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// Each step of a change of leader holds the member key back, and none for longer than hurry.
func TestHurryEnds(t *testing.T) {
	began := time.Unix(100, 0)
	standby := state.LocalView{Known: true, Obs: postgres.Observation{Postmaster: &postgres.Postmaster{PID: 1}, Standby: true,
		Accepting: postgres.AcceptingYes, SQL: &postgres.SQLFacts{InRecovery: true}}}
	asked := standby
	asked.Awaited = began
	promotes := state.View{Local: standby, Lease: state.Lease{State: state.LeaseHeld, Since: began}, Store: state.StoreView{Member: dcs.MemberData{Role: dcs.RolePromoted}}}
	for name, v := range map[string]state.View{
		"the server stops":       {Handover: &state.Handover{}, Task: &state.TaskView{Phase: postgres.PhaseSignalled, PhaseAt: began}},
		"the server has stopped": {Handover: &state.Handover{End: 1, EndAt: began}},
		"a successor is named":   {Store: state.StoreView{Member: dcs.MemberData{TanistHeir: "b"}, MemberAt: began}},
		"the leader has asked":   {Local: asked},
		"the key is acquired":    promotes,
	} {
		if first, later := hurries(began, &v), hurries(began.Add(state.MaxPublishDelay), &v); !first || later {
			t.Errorf("%s: held back at first: %v, later: %v", name, first, later)
		}
	}
	if promotes.Store.Member.Role = dcs.RoleReplica; hurries(began, &promotes) {
		t.Error("a member key that does not tell of the promotion is held back (safety 3.1)")
	}
	if role := acquire(&promotes).Request.Member.Role; role != dcs.RolePromoted {
		t.Errorf("the acquire publishes the role %q", role)
	}
}
