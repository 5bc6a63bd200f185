package ha

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/postgres"
)

// Each step of a change of leader holds the member key back, and none for longer than hurry.
func TestHurryEnds(t *testing.T) {
	began := time.Unix(100, 0)
	standby := LocalView{Known: true, Obs: postgres.Observation{Postmaster: &postgres.Postmaster{PID: 1}, Standby: true,
		Accepting: postgres.AcceptingYes, SQL: &postgres.SQLFacts{InRecovery: true}}}
	asked := standby
	asked.Awaited = began
	promotes := View{Local: standby, Lease: Lease{State: LeaseHeld, Since: began}, Store: StoreView{Member: dcs.MemberData{Role: dcs.RolePromoted}}}
	for name, v := range map[string]View{
		"the server stops":       {Handover: &Handover{}, Task: &TaskView{Phase: postgres.PhaseSignalled, PhaseAt: began}},
		"the server has stopped": {Handover: &Handover{End: 1, EndAt: began}},
		"a successor is named":   {Store: StoreView{Member: dcs.MemberData{TanistHeir: "b"}, MemberAt: began}},
		"the leader has asked":   {Local: asked},
		"the key is acquired":    promotes,
	} {
		if first, later := v.hurries(began), v.hurries(began.Add(hurry)); !first || later {
			t.Errorf("%s: held back at first: %v, later: %v", name, first, later)
		}
	}
	if promotes.Store.Member.Role = dcs.RoleReplica; promotes.hurries(began) {
		t.Error("a member key that does not tell of the promotion is held back (safety 3.1)")
	}
	if role := promotes.acquire().Request.Member.Role; role != dcs.RolePromoted {
		t.Errorf("the acquire publishes the role %q", role)
	}
}
