package rules

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// TestMissedLeaderStartsNewVacancy has no leader before and after a gap in our reads. If a member
// led in between, the vacancy is a new one, and replies from the first do not count. (Simulator
// seed 2146: a member that had replied as a standby led by failsafe mode after the gap.)
func TestMissedLeaderStartsNewVacancy(t *testing.T) {
	began := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	now := began.Add(time.Minute)
	before := dcs.Cluster{
		Version:         8,
		Reserved:        dcs.Reserved{Version: 5, Timeline: 6},
		HistoryVersion:  4,
		FailsafeVersion: 3,
		Failsafe:        map[string]string{"a": "http://a:8008/patroni"},
	}
	for name, tc := range map[string]struct {
		change func(*dcs.Cluster)
		missed bool
	}{
		"nobody led":                     {func(*dcs.Cluster) {}, false},
		"a timeline was reserved":        {func(c *dcs.Cluster) { c.Reserved.Version = 9 }, true},
		"a history was written":          {func(c *dcs.Cluster) { c.HistoryVersion = 9 }, true},
		"other members were to be asked": {func(c *dcs.Cluster) { c.FailsafeVersion = 9 }, true},
	} {
		v := state.View{
			Self:     state.Self{Name: "c"},
			Settings: settings.DefaultSettings(),
			Store:    state.StoreView{Known: true, Cluster: before, At: began},
			Vacancy:  state.Vacancy{Since: began, LastName: "b", LastSeen: began},
			Peers: map[string]state.PeerView{
				"a": {AskedAt: began, At: began, Answer: state.PeerAnswer{
					Name:       "a",
					Reachable:  true,
					InRecovery: true,
				}},
			},
		}
		after := before
		after.Version = 10
		tc.change(&after)
		v = state.Fold(now, v, state.Loaded{Sent: now, Cluster: after})
		if tc.missed != v.Vacancy.Since.Equal(now) {
			t.Errorf("%s: the vacancy began at %v", name, v.Vacancy.Since)
		}
		if missing, _ := vacantNotInFailsafe(now, &v).ask(now, &v); tc.missed != (missing == "a") {
			t.Errorf("%s: still to be heard: %q", name, missing)
		}
	}
}

// TestCleanLeaderShutdownIsRemembered checks that a leader that reported a clean stop counts as
// ended, whatever its member key says when its agent starts again. That does not carry over to the
// next leader. (Simulator, profile planned, seed 100.)
//
//evidence:c7
func TestCleanLeaderShutdownIsRemembered(t *testing.T) {
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	v := state.View{Self: state.Self{Name: "a"}, Settings: settings.DefaultSettings()}
	read := func(leader string, role dcs.Role, serverState dcs.State) {
		c := dcs.Cluster{Members: []dcs.Member{{Name: "b", Data: dcs.MemberData{Role: role, State: serverState}}}}
		if leader != "" {
			c.Leader = &dcs.Leader{Name: leader}
		}
		now = now.Add(time.Second)
		v = state.Fold(now, v, state.Loaded{Sent: now, Cluster: c})
	}
	for _, step := range []struct {
		leader string
		role   dcs.Role
		state  dcs.State
		ended  bool
	}{
		{"b", dcs.RolePrimary, dcs.StateRunning, false},
		{"", dcs.RoleDemoted, dcs.StateCrashed, false},
		{"", dcs.RoleDemoted, dcs.StateStopped, true},
		{"", dcs.RoleReplica, dcs.StateStarting, true},
		{"b", dcs.RolePrimary, dcs.StateRunning, false},
		{"", dcs.RolePrimary, dcs.StateRunning, false},
	} {
		read(step.leader, step.role, step.state)
		if v.Vacancy.Ended != step.ended {
			t.Errorf("%+v: ended: %v", step, v.Vacancy.Ended)
		}
	}
}

// TestStaleReplyIsPolledAgainOnce checks that a reply based on an observation from before the poll
// does not count at first. The member is polled once more, and that reply counts (safety 3.2).
func TestStaleReplyIsPolledAgainOnce(t *testing.T) {
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	m := dcs.Member{Name: "b", Data: dcs.MemberData{APIURL: "http://b:8008/patroni"}}
	v := state.View{
		Self:     state.Self{Name: "a"},
		Settings: settings.DefaultSettings(),
		Vacancy:  state.Vacancy{Since: now},
		Store:    state.StoreView{Known: true, Cluster: dcs.Cluster{Members: []dcs.Member{m}}},
	}
	answer := func(age time.Duration) race {
		v = state.Fold(now.Add(time.Second), v, state.PeerAnswered{
			Sent: now.Add(400 * time.Millisecond),
			Answer: state.PeerAnswer{Name: "b", Reachable: true, InRecovery: true,
				Position: postgres.Position{LSN: 9}, Age: age},
		})
		return assessRace(now.Add(time.Second), &v, now)
	}
	if r := answer(2 * time.Second); len(r.polls) != 1 || r.ahead != "" {
		t.Errorf("an old answer counted: %+v", r)
	}
	if r := answer(3 * time.Second); len(r.polls) != 0 || r.ahead != "b" {
		t.Errorf("it was asked for ever: %+v", r)
	}
	if r := answer(200 * time.Millisecond); len(r.polls) != 0 || r.ahead != "b" || v.Peers["b"].Old {
		t.Errorf("a young answer did not count: %+v", r)
	}
}

// A leader whose session Consul has ended may acknowledge commits until its authority ends.
func TestNoVoteFromWithinTheRecordedAuthority(t *testing.T) {
	var v state.View
	v.Settings.TTL, v.Vacancy.Since = 30*time.Second, testTime
	v.Store.Cluster.Initialize = &dcs.Initialize{SystemID: "7000000000000000001"}
	v.Store.Cluster.Renewal = dcs.Renewal{Leader: "b", TTL: 15 * time.Second}
	v.Internal.Renewal.At = testTime.Add(-6 * time.Second)
	if got := noCommitsSince(testTime.Add(time.Minute), &v).Sub(testTime); got != 9*time.Second {
		t.Errorf("votes count from %v after the key was gone, want 9s", got)
	}
}
