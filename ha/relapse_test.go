package ha_test

import (
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/hatest"
	"github.com/tanist-ha/tanist/postgres"
)

// TestRelapses: a standby that lets clients in and ends over the next record is started with
// growing pauses, and says what it ended over.
func TestRelapses(t *testing.T) {
	s, err := hatest.ParseSituation("me a\nlocal down\nleader b\nmember b primary running")
	if err != nil {
		t.Fatal(err)
	}
	s.View.Local.Cloned = true // nothing is to be compared
	now, v := s.Now, s.View
	why := `directory "/space" does not exist`
	for n, pause := range []time.Duration{500 * time.Millisecond, 2 * time.Second} {
		v = ha.Fold(now, v, ha.Begun{ID: 7, Sent: now, Action: ha.RunTask{Task: postgres.Task{Kind: postgres.TaskStart}}})
		v = ha.Fold(now, v, ha.TaskDone{ID: 7})
		now = now.Add(time.Second)
		v = ha.Fold(now, v, ha.Exited{Exit: postgres.Exit{Postmaster: postgres.Postmaster{PID: 5}, Problem: why}})
		v.Local.Sent, v.Local.Stale, v.Local.Cloned = now, false, true // as after a look
		d := ha.Decide(now, &v)
		for d.Reason.Rule == "pulse.publish" {
			v = ha.Fold(now, v, ha.Begun{ID: 8, Sent: now, Action: d.Do[0]})
			d = ha.Decide(now, &v)
		}
		if d.Reason.Rule != "follow.start" || !strings.Contains(d.Reason.Text, why) || !d.Next.Equal(now.Add(pause)) {
			t.Errorf("end %d: %+v, next in %s", n+1, d.Reason, d.Next.Sub(now))
		}
		now = now.Add(pause)
	}
}

// TestPromotionsThatEndTheServer: a leader whose server starts as a standby and ends in each
// promotion, as there is no room for a new segment of the log, pauses between them, and gives the
// key up after the third.
func TestPromotionsThatEndTheServer(t *testing.T) {
	s, err := hatest.ParseSituation("me a\nlocal standby lsn 0/90\nlease held")
	if err != nil {
		t.Fatal(err)
	}
	now, v := s.Now, s.View
	up := v.Local.Obs
	why := `could not write to file "pg_wal/xlogtemp.1": No space left on device`
	for _, want := range []string{"the action failed a moment ago: " + why, "the action failed 2 times: " + why, "the promotion failed three times: releasing the leader key"} {
		v = ha.Fold(now, v, ha.Begun{ID: 7, Sent: now, Action: ha.RunTask{Task: postgres.Task{Kind: postgres.TaskStart}}})
		v = ha.Fold(now, v, ha.TaskDone{ID: 7})
		v = ha.Fold(now, v, ha.Observed{Sent: now, Observation: up})
		v = ha.Fold(now, v, ha.Begun{ID: 8, Sent: now, Action: ha.RunTask{Task: postgres.Task{Kind: postgres.TaskPromote}}})
		v = ha.Fold(now, v, ha.Exited{Exit: postgres.Exit{Postmaster: *up.Postmaster, Problem: why}})
		v = ha.Fold(now, v, ha.TaskDone{ID: 8, Fault: &ha.Fault{Text: "the server ended while it was being promoted"}})
		// as after a look, a sweep, and a read
		v.Local.Sent, v.Local.Stale, v.Local.Unswept, v.Store.Sent = now, false, false, now
		d := ha.Decide(now, &v)
		for strings.HasPrefix(string(d.Reason.Rule), "pulse.") {
			v = ha.Fold(now, v, ha.Begun{ID: 9, Sent: now, Action: d.Do[0]})
			v = ha.Fold(now, v, ha.Wrote{ID: 9, What: d.Do[0].Name()})
			d = ha.Decide(now, &v)
		}
		if !strings.HasSuffix(d.Reason.Text, want) {
			t.Errorf("%+v, want %s", d.Reason, want)
		}
		now = now.Add(time.Second)
	}
}
