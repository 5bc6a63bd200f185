package hatest

import (
	"fmt"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha/synchronous"
)

// TestSwitchoverToAsynchronousStandby asks for a switchover to a standby that /sync does not list,
// and kills the leader at each step of it. No acknowledged row may be lost, and the next leader
// must not wait for a candidate that may not lead.
//
//tier:slow
func TestSwitchoverToAsynchronousStandby(t *testing.T) {
	for _, mode := range []string{`"synchronous_mode":"on"`, `"synchronous_mode":"on","synchronous_mode_strict":true`} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			whole := beginSwitchover(t, mode)
			steps := whole.play(-1)
			if got := whole.writableName(); got != "c" || steps < 5 {
				t.Fatalf("after %d steps %q takes writes, want c\n%s", steps, got, lastLines(whole.w.log.String()))
			}
			for step := range steps {
				for _, what := range []string{"host", "agent"} {
					s := beginSwitchover(t, mode)
					s.play(step)
					s.mustDo("kill "+what+" a", "advance 22s") // the ttl, and a moment
					if s.writableName() == "" || s.w.violation != "" || len(s.w.commits) == 0 {
						t.Fatalf("%s killed at step %d: %q takes writes, %d rows were acknowledged; %s\n%s",
							what, step, s.writableName(), len(s.w.commits), s.w.violation,
							lastLines(s.w.log.String()))
					}
				}
			}
		})
	}
}

type switchoverStory struct {
	*Story
	t *testing.T
}

// beginSwitchover makes a cluster whose synchronous standby is b, and asks for a switchover to c.
func beginSwitchover(t *testing.T, mode string) switchoverStory {
	s := switchoverStory{NewStory(Options{Config: `{"ttl":20,"loop_wait":5,"retry_timeout":5,` + mode + `}`}), t}
	s.w.opts.Profile = Synchronous // each promotion is checked for the acknowledged rows
	s.mustDo("start a", "advance 3s", "start b", "advance 5s", "start c", "advance 5s")
	if voters := synchronous.KeyOf(s.w.syncKey()).Voters.String(); voters != "b" {
		t.Fatalf("the synchronous standbys are %q", voters)
	}
	s.mustDo("switchover a c")
	return s
}

func (s switchoverStory) mustDo(lines ...string) {
	for _, line := range lines {
		if _, err := s.Do(line); err != nil {
			s.t.Fatal(err)
		}
	}
}

// play runs until that many steps were taken, or for five seconds, and counts the steps. A step is
// a change of /sync, of the leader's names, server, key or hand-over.
func (s switchoverStory) play(limit int) (steps int) {
	a, last := s.w.node("a"), ""
	for end := s.w.clock.Now.Add(5 * time.Second); steps != limit && s.w.clock.Step(end); {
		s.w.checkInvariants()
		v := a.agent.machine.View()
		now := fmt.Sprint(synchronous.KeyOf(s.w.syncKey()), a.server.SyncNames(), a.server.WaitsFor(),
			a.server.Writable(), v.Lease.State, v.Sync.InForce, v.Task != nil, v.Handover)
		if now != last {
			last, steps = now, steps+1
		}
	}
	return steps
}

// writableName names the server that takes writes.
func (s switchoverStory) writableName() string {
	for _, n := range s.w.nodes {
		if n.server.Writable() {
			return n.name
		}
	}
	return ""
}
