package hatest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/tier"
	"github.com/tanist-ha/tanist/postgres"
)

// restoreAccidents are what happens at one step of a switch, and what an operator does after it.
var restoreAccidents = [][]string{
	{"kill agent a", "start a"},
	{"kill host a", "advance 3s", "start a"},
	{"kill host a", "advance 45s", "start a"},
	{"kill server a"},
	{"kill agent b", "start b"},
	{"kill host b", "advance 45s", "start b"},
	{"kill host a", "kill host b", "kill host c", "start c", "start b", "advance 30s", "start a"},
	{"cut a store", "advance 45s", "mend a store"},
	{"store down", "advance 30s", "store up"},
	{"restore cancel"},
}

const strictRestore = `,"synchronous_mode":"on","synchronous_mode_strict":true,"failsafe_mode":true`

type restoreStory struct{ switchoverStory }

// beginRestore makes a cluster that has failed over since its backup, and asks it to switch. With
// rollback, it completes that, and asks for the way back.
func beginRestore(t *testing.T, mode string, rollback bool) restoreStory {
	story := NewStory(Options{Config: `{"ttl":20,"loop_wait":5,"retry_timeout":5,"postgresql":{"use_pg_rewind":true}` +
		mode + `}`})
	story.w.opts.Profile = Synchronous
	s := restoreStory{switchoverStory{story, t}}
	s.mustDo("start b", "advance 3s", "start a", "advance 5s", "start c", "advance 5s", "restore target",
		"switchover b a", "advance 8s", "restore switch a b")
	if rollback {
		s.mustDo("advance 12s", "restore rollback a")
	}
	return s
}

// play runs until that many steps were taken, or for five seconds, and counts the steps. A step is
// a change of the data or the task of a or b, of a's leader key, or of the record in the store.
func (s restoreStory) play(limit int) (steps int) {
	last := ""
	for end := s.w.clock.Now.Add(5 * time.Second); steps != limit && s.w.clock.Step(end); {
		s.w.checkInvariants()
		now := fmt.Sprint(s.w.restores.committed, s.w.node("a").agent.machine.View().Lease.State)
		for _, n := range s.w.nodes[:2] {
			now += fmt.Sprint(n.server.Describe(), n.server.Observe().Switched, n.agent.machine.View().Task != nil)
		}
		if now != last {
			last, steps = now, steps+1
		}
	}
	return steps
}

// checkHealed checks that the cluster has one primary with two standbys, and that a member that has
// switched still has all rows of its former data.
func (s restoreStory) checkHealed(what string) {
	s.t.Helper()
	s.mustDo("advance 50s")
	s.w.checkEnd()
	if s.w.violation != "" || s.w.needsOperator != "" {
		s.t.Fatalf("%s: %s%s\n%s", what, s.w.violation, s.w.needsOperator, lastLines(s.w.log.String()))
	}
	if x := s.w.restores; len(x.discarded) > 0 {
		if former := s.w.node("a").server.Former(x.committed); !former.Has(s.w.rows[x.discarded[0]-1].record) {
			s.t.Fatalf("%s: a has not kept its former data", what)
		}
	}
}

// TestRestoreWithAccidents lets each accident happen at each step of a restore and of its rollback.
// The judge checks that there is at most one primary, and that each has exactly the rows that the
// store's record stands for.
//
//evidence:restore
//tier:slow
func TestRestoreWithAccidents(t *testing.T) {
	for name, mode := range map[string]string{"asynchronous": "", "strict": strictRestore} {
		for _, rollback := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s/rollback=%v", name, rollback), func(t *testing.T) {
				t.Parallel()
				whole := beginRestore(t, mode, rollback)
				before := whole.w.restores.committed
				steps := whole.play(-1)
				if whole.writableName() != "a" || whole.w.restores.committed == before || steps < 10 {
					t.Fatalf("no switch after %d steps\n%s", steps, lastLines(whole.w.log.String()))
				}
				for step := range steps {
					for i, accident := range restoreAccidents {
						if !tier.IsAll() && step != 2*i { // each accident once
							continue
						}
						s := beginRestore(t, mode, rollback)
						s.play(step)
						s.mustDo(accident...)
						s.checkHealed(fmt.Sprintf("%q at step %d", accident, step))
					}
				}
			})
		}
	}
}

// TestRestoreWithoutItsLeader loses the leader's host or fills its disk for good, at each step.
// The cluster must get a primary by itself, or by the command that explain names.
//
//evidence:restore
//tier:slow
func TestRestoreWithoutItsLeader(t *testing.T) {
	t.Parallel()
	neededCommand := 0
	for step := range beginRestore(t, "", false).play(-1) {
		for _, accident := range []string{"kill host a", "fill a"} {
			if !tier.IsAll() && step%4 != 0 {
				continue
			}
			s := beginRestore(t, "", false)
			s.play(step)
			if s.mustDo(accident, "advance 70s"); s.writableName() == "" {
				if why, _ := s.Do("explain b"); !strings.Contains(why, "tanistctl restore --rollback") {
					t.Fatalf("%s at step %d: explain says:\n%s\n%s", accident, step, why, lastLines(s.w.log.String()))
				}
				s.mustDo("restore rollback c", "advance 30s")
				neededCommand++
			}
			if s.writableName() == "" || s.w.violation != "" {
				t.Fatalf("%s at step %d: %q takes writes; %s\n%s", accident, step, s.writableName(), s.w.violation,
					lastLines(s.w.log.String()))
			}
		}
	}
	if neededCommand == 0 {
		t.Error("no accident has needed a rollback")
	}
}

// TestRestoreDoesNotWaitForTheArchive lets restore_command hang from the moment of the request. A
// strict cluster must commit again all the same, and its standby must get the archive back later.
//
//evidence:restore
func TestRestoreDoesNotWaitForTheArchive(t *testing.T) {
	t.Parallel()
	s := beginRestore(t, strictRestore, false)
	for _, n := range s.w.nodes[:2] {
		n.server.Faults.HungArchive = true
	}
	s.mustDo("advance 4s")
	before := len(s.w.commits)
	if s.mustDo("advance 1s"); s.w.restores.committed == "" || len(s.w.commits) == before {
		t.Fatalf("nothing is committed on the restored data\n%s", lastLines(s.w.log.String()))
	}
	s.mustDo("advance 20s")
	results := s.w.node("b").agent.machine.View().Results
	follow, start := results[postgres.TaskFollow], results[postgres.TaskStart]
	if follow == nil || !follow.At.After(start.At) {
		t.Errorf("b still runs without the archive\n%s", lastLines(s.w.log.String()))
	}
}

// TestRestoreRollbackLosesItsPrimary loses the first leader of a rollback after its promotion. The
// other members were down meanwhile, so they must continue by the command that explain names.
//
//evidence:restore
func TestRestoreRollbackLosesItsPrimary(t *testing.T) {
	t.Parallel()
	s := beginRestore(t, "", false)
	s.mustDo("advance 12s", "kill host b", "kill host c", "restore rollback a", "advance 12s")
	if s.writableName() != "a" {
		t.Fatalf("a is not the primary\n%s", lastLines(s.w.log.String()))
	}
	s.mustDo("kill host a", "start b", "start c", "advance 45s")
	if why, _ := s.Do("explain b"); s.writableName() != "" || !strings.Contains(why, "tanistctl restore --rollback") {
		t.Fatalf("explain says:\n%s\n%s", why, lastLines(s.w.log.String()))
	}
	if s.mustDo("restore rollback b", "advance 45s"); s.writableName() != "b" || s.w.violation != "" {
		t.Errorf("%q takes writes; %s\n%s", s.writableName(), s.w.violation, lastLines(s.w.log.String()))
	}
}

// TestRestoreBeforeAnOutageOfTheDCS lets the leader acquire its key again in failsafe mode, while a
// standby still runs without the archive. That standby must compare its WAL again, and go on.
func TestRestoreBeforeAnOutageOfTheDCS(t *testing.T) {
	t.Parallel()
	s := beginRestore(t, strictRestore, false)
	s.mustDo("advance 5s", "cut a store", "advance 45s", "mend a store")
	s.checkHealed("the leader was cut off the DCS")
}
