package embedetcd_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/dcs/embedetcd"
	"github.com/tanist-ha/tanist/dcs/embedetcd/members"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

func recordAgent(t *testing.T, s *embedetcd.Server, name string) members.Agent {
	t.Helper()
	agent := members.Agent{Scope: "demo", Name: name, APIURL: "http://" + name}
	if err := s.RecordAgent(within(t, testTimeout), agent); err != nil {
		t.Fatal(err)
	}
	return agent
}

//evidence:wrong-setting
func TestAgentsAreKnownWithoutMajority(t *testing.T) {
	t.Parallel()
	configs, servers := bootstrapCluster(t, 2)
	want := []members.Agent{recordAgent(t, servers[1], "b"), recordAgent(t, servers[0], "a")}
	stop(t, servers[1])
	stop(t, servers[0])
	if got, err := servers[0].Agents(t.Context()); err == nil {
		t.Errorf("a member that has ended knows %v", got)
	}
	alone, err := embedetcd.Start(within(t, testTimeout), configs[0])
	if err != nil {
		t.Fatal(err)
	}
	stopAfter(t, alone)
	got, err := alone.Agents(within(t, testTimeout))
	if err != nil || len(got) != 2 || !slices.Contains(got, want[0]) || !slices.Contains(got, want[1]) {
		t.Errorf("got %v, %v", got, err)
	}
}

// The member m3 has the agent d, and m4 an agent that records nothing.
//
//evidence:wrong-setting may-skip
func TestRemoveMemberOfAgent(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	servers := start(t, 5)
	recordAgent(t, servers[3], "d")
	stop(t, servers[3])
	stop(t, servers[4])
	cluster, err := members.Open(servers[0].Endpoints(), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer cluster.Close()
	for _, step := range []struct {
		scope, name string
		wasMember   bool
		refusal     string
	}{
		{"demo", "e", false, "before 0.4.0: m4"},
		{"demo", "m4", true, ""},
		{"demo", "m3", false, ""},
		{"other", "d", false, ""},
		{"demo", "d", true, ""},
		{"demo", "d", false, ""},
		{"demo", "m1", true, "takes part"},
	} {
		wasMember, err := cluster.RemoveIfMember(within(t, testTimeout), step.scope, step.name)
		isRefused := err != nil && step.refusal != "" && strings.Contains(err.Error(), step.refusal)
		if wasMember != step.wasMember || !isRefused && (err != nil || step.refusal != "") {
			t.Fatalf("%+v: %t, %v", step, wasMember, err)
		}
	}
	awaitMembers(t, servers[0], healthy(3))
}
