package hatest

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/postgres"
)

// stallMutants let long work block the rules, take the limits off stalls, or read missing facts as
// empty ones.
var stallMutants = []mutant{
	{"missing facts are read as empty ones", withChangedView(lasting, emptyForMissing, "sync.keep")},
	{"the checkpoint is a task", func(t *testing.T) Options {
		asTask := func(now time.Time, v *ha.View) ha.Verdict {
			d := standardVerdict("leader.checkpoint", now, v)
			for i := range d.Do {
				d.Do[i] = ha.RunTask{Task: postgres.Task{Kind: postgres.TaskCheckpoint}}
			}
			return d
		}
		return Options{Profile: lasting, Rules: replaceRules(t, map[ha.RuleID]ruleCheck{"leader.checkpoint": asTask})}
	}},
	{"a stop has no limit", withChangedAction(lasting, "leader.request", func(_ *ha.View, a *ha.RunTask) {
		a.Task.StopTimeout, a.Task.StallTimeout = 0, 0
	})},
	{"a promotion never skips the archive", inQuorumMode(withSkipArchiveAfter(0))},
	{"a promotion always skips the archive", withSkipArchiveAfter(time.Second)},
	{"a follower waits for a hung archive", withoutRules(lasting, "follow.archive-hangs")},
}

func emptyForMissing(_ time.Time, v *ha.View) {
	if o := &v.Local.Obs; o.Refused && !o.Standby {
		o.SQL = &postgres.SQLFacts{}
	}
}

func withSkipArchiveAfter(d time.Duration) func(*testing.T) Options {
	return withChangedAction(lasting, "leader.promote", func(_ *ha.View, a *ha.RunTask) { a.Task.SkipArchiveAfter = d })
}
