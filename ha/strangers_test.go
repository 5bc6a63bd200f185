package ha_test

import (
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/hatest"
	"github.com/tanist-ha/tanist/postgres"
)

func parseSituation(t *testing.T, text string) *hatest.Situation {
	t.Helper()
	s, err := hatest.ParseSituation(text)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// Whoever else answers at a member's address neither blocks an election nor votes (safety 11.4).
//
//evidence:c5
func TestStrangerCountsAsSilence(t *testing.T) {
	const (
		lostLeader = "me b\nlocal standby lsn 0/90\nvacant since -1m\nmember a replica running\npeer a primary"
		lastVoter  = "me b\nlocal standby lsn 0/90\nvacant since -1m\nsettings sync quorum\nsync c quorum 1 a b\n" +
			"member a replica running\npeer a standby"
		formerOwnAddress = "me a\nlocal down\nsession none\nleader b\nmember a replica running\n" +
			"peer a standby start-id other"
	)
	for _, c := range []struct{ situation, withMember, withStranger string }{
		{lostLeader, "vacant.primary-alive", "vacant.acquire"},
		{lastVoter, "vacant.acquire", "vacant.asynchronous"},
		{formerOwnAddress, "start.name-taken", "pulse.session"},
	} {
		for who, change := range map[string]func(*ha.PeerAnswer){
			"the member":        func(*ha.PeerAnswer) {},
			"the member, mute":  func(a *ha.PeerAnswer) { a.Scope, a.SelfName, a.SystemID = "", "", "" },
			"another member":    func(a *ha.PeerAnswer) { a.SelfName = "b" },
			"another cluster":   func(a *ha.PeerAnswer) { a.Scope = "test" },
			"another namespace": func(a *ha.PeerAnswer) { a.SystemID = "7999999999999999999" },
		} {
			s := parseSituation(t, c.situation)
			p := s.View.Peers["a"]
			e := ha.PeerAnswered{ID: 9, Sent: p.AskedAt, Answer: p.Answer}
			e.Answer.Scope, e.Answer.SelfName, e.Answer.SystemID = "demo", "a", s.View.Store.Cluster.Initialize.SystemID
			change(&e.Answer)
			s.View.Peers["a"] = ha.PeerView{Asking: e.ID}
			v, want := ha.Fold(e.Sent, s.View, e), c.withStranger
			if strings.HasPrefix(who, "the member") {
				want = c.withMember
			}
			if got := ha.Decide(s.Now, &v).Reason; string(got.Rule) != want {
				t.Errorf("%s answers: %+v, want %s", who, got, want)
			}
		}
	}
}

// A promoted copy of the cluster that has got the leader's address must not cost a standby its WAL.
//
//evidence:c5
func TestNoRewindFromStranger(t *testing.T) {
	const situation = "me b\nlocal standby tl 1 lsn 0/90\nupstream none\nleader a\n" +
		"member a primary running tl 2\nreserved 3"
	// On timeline 3 the leader was promoted again a moment ago.
	for timeline, isLeader := range map[postgres.Timeline]bool{2: true, 3: true, 4: false} {
		s := parseSituation(t, situation)
		lineage := &postgres.Lineage{
			SystemID: s.View.Store.Cluster.Initialize.SystemID, Timeline: timeline,
			History: postgres.History{{Parent: 1, LSN: 0x50}},
		}
		ask := ha.RunTask{Task: postgres.Task{Kind: postgres.TaskLineage}}
		v := ha.Fold(s.Now, s.View, ha.Begun{ID: 9, Action: ask})
		v = ha.Fold(s.Now, v, ha.TaskDone{ID: 9, Outcome: postgres.Outcome{Lineage: lineage}})
		if r := v.Rejoin; (r.Lineage != nil) != isLeader || (r.Problem == "") != isLeader {
			t.Errorf("the server is on timeline %d: %+v, problem %q", timeline, r.Lineage, r.Problem)
		}
	}
}

// A copy of the leader's machine has its name, addresses and data, and may reach only itself at
// those addresses (safety 1.6).
//
//evidence:c5
func TestCopyOfLeaderTakesNoKey(t *testing.T) {
	const situation = "me a started -1s\nlocal standby lsn 0/100\nupstream none\nleader a session old\n" +
		"member a primary running session old\npeer a standby"
	for _, c := range []struct{ published, here, rule string }{
		{"one", "one", "start.take-over"},
		{"", "one", "start.take-over"}, // Patroni, or an earlier release
		{"one", "two", "follow.own-key"},
	} {
		s := parseSituation(t, situation)
		s.View.Local.Obs.DirID, s.View.Store.Member.TanistDirID = c.here, c.here
		for i := range s.View.Store.Cluster.Members {
			s.View.Store.Cluster.Members[i].Data.TanistDirID = c.published
		}
		if got := ha.Decide(s.Now, &s.View).Reason; string(got.Rule) != c.rule {
			t.Errorf("%+v: %+v", c, got)
		}
	}
}
