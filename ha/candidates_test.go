package ha_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
)

func TestBarred(t *testing.T) {
	for name, c := range map[string]struct {
		tags   map[string]any
		answer *ha.PeerAnswer
		want   string
	}{
		"no tags":    {nil, nil, ""},
		"nofailover": {map[string]any{"nofailover": true}, nil, "is tagged as nofailover"},
		"as text":    {map[string]any{"nofailover": "yes"}, nil, "is tagged as nofailover"},
		"priority 0 in quotes": {
			map[string]any{"failover_priority": "0"}, nil, "is tagged as nofailover",
		},
		"priority 0": {
			map[string]any{"failover_priority": 0.0}, nil, "is tagged as nofailover",
		},
		"the tag wins over the priority": {map[string]any{"nofailover": false, "failover_priority": 0.0}, nil, ""},
		"its answer is younger than its key": {
			nil, &ha.PeerAnswer{Tags: ha.Tags{NoFailover: true}}, "is tagged as nofailover",
		},
		"it answers that it stands aside": {
			nil,
			&ha.PeerAnswer{WatchdogFailed: true},
			"stays out of the election (the log of its agent says why)",
		},
		"it has the data of another cluster": {nil, &ha.PeerAnswer{SystemID: "8"}, "has the data of another cluster"},
		"it answers, and may lead":           {nil, &ha.PeerAnswer{Reachable: true, SystemID: "7"}, ""},
	} {
		// The key's report of a temporary obstacle may be out of date.
		m := dcs.Member{Name: "b", Data: dcs.MemberData{Tags: c.tags, TanistWatchdog: dcs.WatchdogFailed}}
		if got := (ha.Candidate{Member: &m, Answer: c.answer, SystemID: "7"}).Barred(); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

// The leader makes the named candidate of a switchover synchronous, so it may be outside /sync.
func TestCandidateIn(t *testing.T) {
	b := dcs.Member{Name: "b", Data: dcs.MemberData{APIURL: "http://b:8008/patroni", State: dcs.StateRunning}}
	cluster := dcs.Cluster{Sync: &dcs.Sync{Leader: "a"}, Members: []dcs.Member{b}}
	if c := ha.CandidateIn(&cluster, &cluster.Members[0], nil); c.Cluster != &cluster || c.Barred() != "" {
		t.Errorf("%+v: %q", c, c.Barred())
	}
}

// Members of other versions are not refused for their names, so notices report a clash.
func TestSharedSlots(t *testing.T) {
	var members []dcs.Member
	for _, name := range []string{"a", "db-2", "A.b", "db_2", "a-b", "b"} {
		members = append(members, dcs.Member{Name: name})
	}
	want := []string{
		"db-2 and db_2 have the same replication slot, db_2: only one of them can stream; give the other one another name",
		"A.b and a-b have the same replication slot, a_b: only one of them can stream; give the other one another name",
	}
	if diff := cmp.Diff(want, ha.SharedSlots(members)); diff != "" {
		t.Error(diff)
	}
}

// Otherwise the candidate of a switchover would take the leader key again and again.
func TestStandbyThatIgnoresReloadsStandsAside(t *testing.T) {
	for held, want := range map[string]bool{"-31s": true, "-1s": false} {
		const standby = "me b\nsettings sync on\nlocal standby\nsender names c\nsender told\n"
		s := situation(t, standby+"lease held since "+held, nil)
		s.View = ha.Fold(s.Now, s.View, ha.Begun{ID: 5, Sent: s.Now, Action: ha.ReleaseKey{}})
		if got := s.View.StandsAside(s.Now); got != want {
			t.Errorf("after a release of a key held since %s, it stands aside: %t", held, got)
		}
	}
}
