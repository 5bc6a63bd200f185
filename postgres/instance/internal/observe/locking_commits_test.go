package observe

import (
	"testing"
	"time"
)

func TestWhichCommitsLockACatalog(t *testing.T) {
	const (
		session = "postgres: batman: app shop 10.0.0.9(4711) "
		commit  = "COMMIT waiting for 0/3000148"
		vacuum  = "VACUUM waiting for 0/3000148"
	)
	for name, c := range map[string]struct {
		first, later, other string
		isUnanswered, want  bool
	}{
		"the agent is blocked":         {vacuum, vacuum, "idle", true, true},
		"a login is blocked":           {vacuum, vacuum, "authentication waiting", false, true},
		"an ordinary table is locked":  {vacuum, vacuum, "SELECT waiting", false, false},
		"the command makes progress":   {vacuum, "VACUUM waiting for 0/3000200", "startup waiting", true, false},
		"the command has not finished": {"VACUUM", "VACUUM", "startup waiting", true, false},
		"it queues behind a commit":    {"VACUUM waiting", "VACUUM waiting", commit, true, true},
		"it queues behind a query":     {"VACUUM waiting", "VACUUM waiting", "SELECT", true, false},
		"an application's commit":      {commit, commit, "startup waiting", true, false},
	} {
		var l lockingCommits
		now := time.Now()
		l.record(now, map[int]string{1: session + c.first, 2: session + c.other}, c.isUnanswered)
		if got := l.overdue(now); len(got) > 0 {
			t.Errorf("%s: at once: %v", name, got)
		}
		now = now.Add(lockingCommitLimit)
		l.record(now, map[int]string{1: session + c.later, 2: session + c.other}, c.isUnanswered)
		if got := l.overdue(now); (len(got) == 1 && got[0].PID == 1) != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}
