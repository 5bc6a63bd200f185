package takeover

import (
	"testing"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/nodeapi"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/postgres"
)

// situation is the standby b of the leader a, which is on timeline 2.
type situation struct {
	Terms
	b      dcs.Member
	answer nodeapi.PeerAnswer
}

func (s *situation) syncTo(voters string) {
	s.Sync = synchronous.KeyOf(&dcs.Sync{Leader: "a", Standby: voters})
}

// verdict is the kind of the objection, with "?" if it is transient.
func verdict(p Purpose, edit func(*situation)) string {
	s := situation{
		Terms: Terms{
			Purpose: p, Settings: &nodeapi.Settings{MaximumLagOnFailover: 100},
			Cluster: &dcs.Cluster{Leader: &dcs.Leader{Name: "a"}, History: dcs.History{{Timeline: 1, LSN: 950}}},
			Leader:  postgres.Position{Timeline: 2, LSN: 1000},
		},
		b:      dcs.Member{Name: "b", Data: dcs.MemberData{APIURL: "http://b/patroni", State: dcs.StateRunning}},
		answer: nodeapi.PeerAnswer{Reachable: true, InRecovery: true},
	}
	s.answer.Position = postgres.Position{Timeline: 2, LSN: 950}
	edit(&s)
	o := s.Objection(&s.b, &s.answer)
	if o.Transient {
		return string(o.Kind) + "?"
	}
	return string(o.Kind)
}

// These are the cases in which the purpose matters, or in which a request waits.
func TestObjectionByPurpose(t *testing.T) {
	const sync, timeline = "not-synchronous", "other-timeline"
	for name, tc := range map[string]struct {
		edit                           func(*situation)
		election, switchover, failover string
	}{
		"sound":  {func(*situation) {}, "", "", ""},
		"lags":   {func(s *situation) { s.answer.Position.LSN = 899 }, "lagging", "lagging", ""},
		"paused": {func(s *situation) { s.Settings.PausedMembers = []string{"b"} }, "excluded", "excluded", "excluded"},
		"its key is behind": {
			func(s *situation) { s.b.Data.State = dcs.StateStopping }, "", "not-ready?", "not-ready?",
		},
		"starts": {
			func(s *situation) { s.answer.State, s.answer.Position = dcs.StateStarting, postgres.Position{} },
			"not-ready?", "not-ready?", "not-ready?",
		},
		"starts, and is tagged": {
			func(s *situation) {
				s.answer.State, s.answer.Position = dcs.StateStarting, postgres.Position{}
				s.answer.Tags.NoFailover = true
			},
			"excluded", "excluded", "excluded",
		},
		"former timeline": {func(s *situation) { s.answer.Position.Timeline = 1 }, "", timeline + "?", timeline + "?"},
		"former timeline, check_timeline": {
			func(s *situation) { s.answer.Position.Timeline, s.Settings.CheckTimeline = 1, true },
			timeline, timeline + "?", timeline + "?",
		},
		"diverged": {
			func(s *situation) { s.answer.Position = postgres.Position{Timeline: 1, LSN: 960} },
			timeline, timeline + "?", timeline + "?",
		},
		"later timeline": {func(s *situation) { s.answer.Position.Timeline = 3 }, timeline, timeline, timeline},
		"the leader is gone": {
			func(s *situation) { s.answer.Position.Timeline, s.Unattended = 1, s.Purpose == Failover },
			"", timeline + "?", "",
		},
		"another is synchronous":    {func(s *situation) { s.syncTo("c") }, sync, sync, ""},
		"nobody is synchronous yet": {func(s *situation) { s.syncTo("") }, sync, sync + "?", ""},
		"named":                     {func(s *situation) { s.syncTo("c"); s.Named = true }, sync, "", ""},
		"named, does not stream": {
			func(s *situation) { s.syncTo("c"); s.Named, s.answer.NotStreaming = true, true }, sync, sync + "?", "",
		},
		"named, nosync": {
			func(s *situation) { s.syncTo("c"); s.Named, s.b.Data.Tags = true, map[string]any{"nosync": true} },
			sync, sync, "",
		},
		"lacks a slot": {
			func(s *situation) { s.Slots, s.answer.LogicalSlots = []string{"cdc"}, []string{} },
			"lacks-slots", "lacks-slots", "lacks-slots",
		},
	} {
		byPurpose := map[Purpose]string{Election: tc.election, Switchover: tc.switchover, Failover: tc.failover}
		for p, want := range byPurpose {
			if got := verdict(p, tc.edit); got != want {
				t.Errorf("%s, purpose %d: %q, want %q", name, p, got, want)
			}
		}
	}
}
