package ha_test

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/hatest"
	"github.com/tanist-ha/tanist/postgres"
)

// TestProgressDisprovesAStall shows a standby that seemed stuck one more observation.
//
//evidence:c14
func TestProgressDisprovesAStall(t *testing.T) {
	const stuck = "me a\nsettings wipe\nlocal standby lsn 0/80 stalled -1h\nupstream b\nleader b\n" +
		"member b primary running\nrejoin lineage tl 1 lsn 0/200 asked -2s"
	observe := func(v ha.View, now time.Time, change func(*postgres.SQLFacts)) ha.View {
		o, facts := v.Local.Obs, *v.Local.Obs.SQL
		change(&facts)
		o.SQL = &facts
		v = ha.Fold(now, v, ha.Observed{Sent: now, Observation: o})
		v.Store.Member = ha.Member(&v)
		return v
	}
	advance := func(f *postgres.SQLFacts) { f.Replayed += 8 }
	for want, changes := range map[string][]func(*postgres.SQLFacts){
		"follow.stuck": {func(*postgres.SQLFacts) {}},
		"follow.idle":  {advance, func(f *postgres.SQLFacts) { f.AwaitsWAL = false }},
	} {
		for _, change := range changes {
			s := situation(t, stuck, nil)
			s.View = observe(s.View, s.Now, change)
			assertDecision(t, s, want)
		}
	}

	// The leader lacked the next WAL, but the standby got it elsewhere. Later it is stopped.
	s := situation(t, stuck+" gone 0/80", nil)
	s.View = observe(s.View, s.Now, advance)
	down := situation(t, "me a\nlocal down lsn 0/88 signal control shut-down-in-recovery", nil)
	s.View.Local.Obs, s.View.Store.Member = down.View.Local.Obs, down.View.Store.Member
	assertDecision(t, s, "follow.start")
}

// TestDelayedUpstreamProvesNoDivergence has a member of a standby cluster that has followed the
// archive to timeline 2, while its standby leader is still on timeline 1.
//
//evidence:c14
func TestDelayedUpstreamProvesNoDivergence(t *testing.T) {
	for leader, diverged := range map[postgres.LSN]bool{0x80: false, 0x98: true} {
		s := situation(t, "me a\nsettings standby-cluster\nlocal standby tl 2 lsn 0/100 stalled -1m history 1@0/90\n"+
			"upstream b\nleader b\nmember b standby_leader running\ntask lineage", nil)
		answer := &postgres.Lineage{SystemID: hatest.SystemID, Timeline: 1, LSN: leader, InRecovery: true}
		v := ha.Fold(s.Now, s.View, ha.TaskDone{ID: s.View.Task.ID, Outcome: postgres.Outcome{Lineage: answer}})
		if (v.Local.Astray != "") != diverged {
			t.Errorf("the standby leader is at %s: diverged: %q", leader, v.Local.Astray)
		}
	}
}
