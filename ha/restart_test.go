package ha_test

import (
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/hatest"
	"github.com/tanist-ha/tanist/postgres"
)

// A standby that accepts clients and then exits at the next WAL record is restarted with a growing
// backoff, and the cause is reported.
func TestRepeatedExitsBackOff(t *testing.T) {
	s, err := hatest.ParseSituation("me a\nlocal down\nleader b\nmember b primary running")
	if err != nil {
		t.Fatal(err)
	}
	s.View.Local.Cloned = true // nothing is to be compared
	now, v := s.Now, s.View
	why := `directory "/space" does not exist`
	for n, pause := range []time.Duration{500 * time.Millisecond, 2 * time.Second} {
		v = ha.Fold(now, v, taskBegun(7, now, postgres.TaskStart))
		v = ha.Fold(now, v, ha.TaskDone{ID: 7})
		now = now.Add(time.Second)
		v = ha.Fold(now, v, ha.Exited{Exit: postgres.Exit{Postmaster: postgres.Postmaster{PID: 5}, Problem: why}})
		v.Local.Sent, v.Local.Stale, v.Local.Cloned = now, false, true // as after an observation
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

// taskBegun is the event with which a task of that kind begins.
func taskBegun(id uint64, now time.Time, kind postgres.TaskKind) ha.Begun {
	return ha.Begun{ID: id, Sent: now, Action: ha.RunTask{Task: postgres.Task{Kind: kind}}}
}

// The leader's server starts as a standby and exits in each promotion, as the disk has no room for
// a new WAL segment. The leader pauses between attempts, and releases the key after the third.
func TestPromotionsThatEndTheServer(t *testing.T) {
	s, err := hatest.ParseSituation("me a\nlocal standby lsn 0/90\nlease held")
	if err != nil {
		t.Fatal(err)
	}
	now, v := s.Now, s.View
	up := v.Local.Obs
	why := `could not write to file "pg_wal/xlogtemp.1": No space left on device`
	for _, want := range []string{
		"the action failed a moment ago: " + why,
		"the action failed 2 times: " + why,
		"the promotion failed three times: releasing the leader key",
	} {
		v = ha.Fold(now, v, taskBegun(7, now, postgres.TaskStart))
		v = ha.Fold(now, v, ha.TaskDone{ID: 7})
		v = ha.Fold(now, v, ha.Observed{Sent: now, Observation: up})
		v = ha.Fold(now, v, taskBegun(8, now, postgres.TaskPromote))
		v = ha.Fold(now, v, ha.Exited{Exit: postgres.Exit{Postmaster: *up.Postmaster, Problem: why}})
		v = ha.Fold(now, v, ha.TaskDone{ID: 8, Fault: &ha.Fault{Text: "the server ended while it was being promoted"}})
		// As after an observation, a cleanup of leftover processes, and a read.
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

// An observation may see an immediate shutdown before the exit event. That is no crash either.
func TestShutdownIsObservedFirst(t *testing.T) {
	now := time.Now()
	for _, outside := range []bool{true, false} {
		var v ha.View
		v.Local.Known, v.Local.Obs.Postmaster = true, &postgres.Postmaster{PID: 7}
		v = ha.Fold(now, v, ha.Observed{Sent: now, Observation: postgres.Observation{StoppedOutside: outside}})
		if waits := !v.Local.Halted.IsZero(); waits != outside {
			t.Errorf("stopped outside: %v; the next start waits: %v", outside, waits)
		}
	}
}
