package dcs

import (
	"context"
	"fmt"
	"strings"
	"testing"
)

func rosterMember(name, host string) Member {
	return Member{Name: name, Data: MemberData{APIURL: "http://" + host + "/patroni", ConnURL: "postgres://" + host}}
}

func TestRosterKeepsAMemberUntilItIsRemoved(t *testing.T) {
	a, b, c := rosterMember("a", "h1"), rosterMember("b", "h2"), rosterMember("c", "h3")
	var cluster Cluster
	for _, step := range []struct {
		what       string
		members    []Member
		left       []Departure
		want       string
		needsWrite bool
	}{
		{"two members", []Member{b, c}, nil, "b@h2 c@h3", true},
		{"a third", []Member{a, b, c}, nil, "a@h1 b@h2 c@h3", true},
		{"one is lost, one stopped", []Member{a}, []Departure{{Name: "c"}}, "a@h1 b@h2 c@h3", false},
		{"an unreadable key", []Member{a, {Name: "b"}}, nil, "a@h1 b@h2 c@h3", false},
		{"back at another address", []Member{a, rosterMember("b", "h4")}, nil, "a@h1 b@h4 c@h3", true},
		{"removed", []Member{a}, []Departure{{Name: "b", Removed: true}}, "a@h1 c@h3", true},
		{"that record has expired", []Member{a}, nil, "a@h1 c@h3", false},
		{"its address is reused", []Member{a, rosterMember("d", "h3")}, nil, "a@h1 d@h3", true},
	} {
		cluster.Members, cluster.Left = step.members, step.left
		var got []string
		for _, e := range cluster.AllMembers() {
			got = append(got, e.Name+"@"+strings.TrimPrefix(e.ConnURL, "postgres://"))
		}
		if strings.Join(got, " ") != step.want || cluster.IsRosterCurrent() == step.needsWrite {
			t.Errorf("%s: %v, current: %t; want %s", step.what, got, cluster.IsRosterCurrent(), step.want)
		}
		if cluster.Roster = cluster.nextRoster(); !cluster.IsRosterCurrent() {
			t.Errorf("%s: the roster would be written again", step.what)
		}
	}
}

func TestRosterForgetsTheOldestOfManyAbsentMembers(t *testing.T) {
	var c Cluster
	for i := range 3 * maxAbsentInRoster {
		name := fmt.Sprint("pod", i)
		c.Members = []Member{rosterMember("leader", "leader"), rosterMember(name, name)}
		c.Roster = c.nextRoster()
	}
	if len(c.Roster) != maxAbsentInRoster+2 || c.Roster[0].Name != "leader" || c.Roster[1].Name != "pod199" {
		t.Errorf("%d entries, beginning with %v", len(c.Roster), c.Roster[:2])
	}
}

// txnRecorder is a Backend that only accepts transactions.
type txnRecorder struct {
	Backend
	last Txn
}

func (r *txnRecorder) Apply(_ context.Context, tx Txn) (Applied, error) {
	r.last = tx
	return Applied{}, nil
}

// On Kubernetes, a hung request that compares the leader key would hold up the leader's renewals.
func TestRosterIsWrittenWithoutTheLeaderKey(t *testing.T) {
	var store txnRecorder
	prev := Cluster{Members: []Member{rosterMember("a", "h1")}, RosterVersion: 7}
	if err := NewClient(&store, Options{Scope: "s", Name: "a"}).UpdateRoster(t.Context(), &prev); err != nil {
		t.Fatal(err)
	}
	if conds := store.last.If; len(conds) != 1 || conds[0].Key != "/service/s/tanist-roster" || conds[0].Version != 7 {
		t.Errorf("the conditions are %+v", conds)
	}
}
