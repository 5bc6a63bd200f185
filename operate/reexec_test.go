package operate

import (
	"testing"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/rest/restclient"
)

func TestAgentIsBackAfterReexec(t *testing.T) {
	agent := func(run string, role dcs.Role, leads bool, postmaster string) agentState {
		return agentState{key: dcs.Member{Meta: dcs.Meta{Session: run}}, status: restclient.Status{
			TanistStart: run, State: dcs.StateRunning, Role: role, TanistLeads: leads, PostmasterStartTime: postmaster,
		}}
	}
	standby, leader := agent("old", dcs.RoleReplica, false, "9:00"), agent("old", dcs.RolePrimary, true, "9:00")
	for name, tc := range map[string]struct {
		before, now agentState
		want        bool
	}{
		"a standby":                   {standby, agent("new", dcs.RoleReplica, false, "9:00"), true},
		"elected":                     {standby, agent("new", dcs.RolePrimary, true, "9:00"), true},
		"elected, and restarted":      {standby, agent("new", dcs.RolePrimary, true, "9:05"), true},
		"elected as standby leader":   {standby, agent("new", dcs.RoleStandbyLeader, true, "9:00"), true},
		"elected with the old binary": {standby, agent("old", dcs.RolePrimary, true, "9:00"), false},
		"a primary without the key":   {standby, agent("new", dcs.RolePrimary, false, "9:00"), false},
		"a restarted leader":          {leader, agent("new", dcs.RolePrimary, true, "9:05"), false},
		"a demoted leader":            {leader, agent("new", dcs.RoleReplica, false, "9:05"), false},
	} {
		if err := tc.now.lacks(tc.before); (err == nil) != tc.want {
			t.Errorf("%s: %v", name, err)
		}
	}
}
