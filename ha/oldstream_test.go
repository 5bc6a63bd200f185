package ha_test

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/postgres"
)

// A standby whose replay is paused or behind keeps its old stream after it was given a new
// upstream. Nobody has misdirected it, and another reload would not help.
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
