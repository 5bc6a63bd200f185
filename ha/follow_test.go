package ha_test

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/postgres"
)

// A leader's agent may die after the promotion and before it publishes that. Its server
// acknowledges commits until the guard stops it, so a running standby does not wait for the agent
// but queries that server.
func TestStandbyOfALeaderWhoseAgentIsSilent(t *testing.T) {
	for _, tc := range []struct {
		since time.Duration
		rule  ha.RuleID
	}{
		{-500 * time.Millisecond, "follow.leader-unready"},
		{-1100 * time.Millisecond, "follow.lineage"},
	} {
		s := situation(t, "me a\nlocal standby lsn 0/90\nupstream none\nleader b\nmember b replica running",
			func(now time.Time, v *ha.View) { v.Rejoin.Since = now.Add(tc.since) })
		d := ha.Decide(s.Now, &s.View)
		if d.Reason.Rule != tc.rule {
			t.Errorf("%v after the leader key was seen: %s: %s", -tc.since, d.Reason.Rule, d.Reason.Text)
		}
		if tc.rule == "follow.leader-unready" && d.Next.Sub(s.Now) > 600*time.Millisecond {
			t.Errorf("it looks again only after %v", d.Next.Sub(s.Now))
		}
	}
}

// A standby whose replay is paused or behind keeps its old stream after it was given a new
// upstream. Its configuration is right, and another reload would not help.
func TestOldStreamOutlivesAFollow(t *testing.T) {
	s := situation(t, "me a\nlocal standby streaming\nupstream b\nleader b\nmember b primary running\n"+
		"rejoin lineage tl 1 lsn 0/90\ntask follow", nil)
	v := s.View
	v.Task.Task.Upstream, v.Local.Obs.SQL.Receiver.Host = v.Local.Upstream, "old"
	v = ha.Fold(s.Now, v, ha.TaskDone{ID: v.Task.ID})
	for _, after := range []time.Duration{time.Second, 5 * time.Second} {
		now := s.Now.Add(after)
		v = ha.Fold(now, v, ha.Observed{Sent: now, Observation: v.Local.Obs})
		v.Store.Member, v.Local.Stale = ha.Member(&v), false
		if d := ha.Decide(now, &v); d.Reason.Rule != "follow.idle" {
			t.Errorf("after %s: %s: %s", after, d.Reason.Rule, d.Reason.Text)
		}
	}

	v.Local.Obs.SQL.Receiver = &postgres.Receiver{Status: "streaming", Host: "third", Port: 5432}
	v = ha.Fold(s.Now, v, ha.Observed{Sent: s.Now, Observation: v.Local.Obs})
	if e := v.Local.Elsewhere; e.From == "" || e.Corrected {
		t.Errorf("a stream from a third server is not noted: %+v", e)
	}
}
