package observe

import (
	"testing"
	"time"
)

const (
	sessionTitle   = "postgres: batman: app shop 10.0.0.9(4711) "
	waitingCommit  = "COMMIT waiting for 0/3000148"
	waitingVacuum  = "VACUUM waiting for 0/3000148"
	waitingReindex = "REINDEX waiting for 0/3000200"
)

// judgeAfterLimit observes processes 1, 2, ... twice, with lockingCommitLimit in between.
func judgeAfterLimit(
	began time.Time, test lockTest, isUnanswered bool, first, later []string,
) ([]WaitingCommit, bool) {
	l, now := lockingCommits{test: &test}, began.Add(lockingCommitLimit)
	for i, commands := range [][]string{first, later} {
		titles := map[int]string{}
		for n, command := range commands {
			titles[n+1] = sessionTitle + command
		}
		l.record([]time.Time{began, now}[i], titles, isUnanswered)
	}
	return l.judge(now)
}

func TestEvidenceOfACatalogLock(t *testing.T) {
	began := time.Now()
	end := began.Add(lockingCommitLimit)
	noLogin, noQuery := lockTest{noLogin: began}, lockTest{noQuery: began, lastTimeout: end}
	for name, c := range map[string]struct {
		titles                        []string
		test                          lockTest
		isUnanswered, named, isProven bool
	}{
		"the agent's query is blocked": {[]string{waitingVacuum}, noQuery, true, true, true},
		"the agent's login is blocked": {[]string{waitingVacuum, "startup waiting"}, noLogin, false, true, true},
		"it queues behind a commit":    {[]string{"VACUUM waiting", waitingCommit}, noQuery, true, true, true},
		"one slow answer": {
			[]string{waitingVacuum}, lockTest{noQuery: end.Add(-4 * time.Second), lastTimeout: end}, true, true, false,
		},
		"one slow login": {
			[]string{waitingVacuum, "startup waiting"}, lockTest{noLogin: end.Add(-time.Second)}, false, true, false,
		},
		"only a client's login is blocked": {[]string{waitingVacuum, "startup waiting"}, lockTest{}, false, true, false},
		"the disk stalls":                  {[]string{waitingVacuum, "authentication"}, noLogin, true, true, false},
		"the query has just been answered": {[]string{waitingVacuum}, noQuery, false, false, false},
		"an ordinary table is locked":      {[]string{waitingVacuum, "SELECT waiting"}, lockTest{}, false, false, false},
		"the command has not finished":     {[]string{"VACUUM", waitingCommit}, noQuery, true, false, false},
		"it queues behind a query":         {[]string{"VACUUM waiting", "SELECT"}, noQuery, true, false, false},
		"an application's commit":          {[]string{waitingCommit, "startup waiting"}, noLogin, true, false, false},
	} {
		suspects, isProven := judgeAfterLimit(began, c.test, c.isUnanswered, c.titles, c.titles)
		if (len(suspects) > 0) != c.named || isProven != c.isProven {
			t.Errorf("%s: the suspects are %v, proven: %v", name, suspects, isProven)
		}
	}
}

func TestWhichCommandIsTerminatedFirst(t *testing.T) {
	began := time.Now()
	noQuery := lockTest{noQuery: began, lastTimeout: began.Add(lockingCommitLimit)}
	titles := []string{"REINDEX waiting", "CLUSTER waiting for 0/3000100", waitingReindex, waitingVacuum}
	suspects, isProven := judgeAfterLimit(began, noQuery, true, titles, titles)
	if !isProven || len(suspects) != len(titles) {
		t.Fatalf("the suspects are %v, proven: %v", suspects, isProven)
	}
	for i, c := range suspects {
		if c.PID != len(titles)-i {
			t.Errorf("the order is %v", suspects)
		}
	}
	// An older command is not terminated in place of one that has only just begun to wait.
	later := []string{waitingReindex, waitingVacuum}
	if suspects, isProven := judgeAfterLimit(began, noQuery, true, later[:1], later); isProven {
		t.Errorf("%v is terminated", suspects[0])
	}
}
