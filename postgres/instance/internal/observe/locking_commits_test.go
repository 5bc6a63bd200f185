package observe

import (
	"slices"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

const (
	sessionTitle   = "postgres: batman: app shop 10.0.0.9(4711) "
	waitingCommit  = "COMMIT waiting for 0/3000148"
	waitingVacuum  = "VACUUM waiting for 0/3000148"
	waitingReindex = "REINDEX waiting for 0/3000200"
)

// titlesOf gives the commands to the processes 1, 2, ...
func titlesOf(commands ...string) map[int]string {
	titles := map[int]string{}
	for i, command := range commands {
		titles[i+1] = sessionTitle + command
	}
	return titles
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
		"a client's login is blocked": {[]string{waitingVacuum, "startup waiting"}, lockTest{}, false, true, false},
		"the disk stalls":             {[]string{waitingVacuum, "authentication"}, noLogin, true, true, false},
		"the query is answered again": {[]string{waitingVacuum}, noQuery, false, false, false},
		"an ordinary table is locked": {[]string{waitingVacuum, "SELECT waiting"}, lockTest{}, false, false, false},
		"the command still runs":      {[]string{"VACUUM", waitingCommit}, noQuery, true, false, false},
		"it queues behind a query":    {[]string{"VACUUM waiting", "SELECT"}, noQuery, true, false, false},
		"an application's commit":     {[]string{waitingCommit, "startup waiting"}, noLogin, true, false, false},
	} {
		l := lockingCommits{test: &c.test}
		for _, now := range []time.Time{began, end} {
			l.record(now, titlesOf(c.titles...), c.isUnanswered, session.Login{})
		}
		suspects, isProven := l.judge(end)
		if (len(suspects) > 0) != c.named || isProven != c.isProven {
			t.Errorf("%s: the suspects are %v, proven: %v", name, suspects, isProven)
		}
	}
}

func TestWhichCommandIsTerminatedFirst(t *testing.T) {
	at := func(seconds int64) time.Time { return time.Unix(1000+seconds, 0) }
	l := lockingCommits{test: &lockTest{noQuery: at(2), lastTimeout: at(12)}}
	login := session.Login{Began: at(1), Admitted: true}
	commands := []string{
		waitingVacuum, // while it waited, the agent still got its answers
		"REINDEX waiting", waitingReindex, "CLUSTER waiting for 0/3000100", "VACUUM waiting for 0/3000300",
		"VACUUM waiting for 0/3000400", // an open session has finished this one in spite of the lock
	}
	l.record(at(0), titlesOf(commands[0]), false, session.Login{})
	l.record(at(3), titlesOf(commands[:5]...), true, login)
	l.record(at(12), titlesOf(commands...), true, login)
	if suspects, isProven := l.judge(at(12)); isProven {
		t.Errorf("%v is terminated before it has waited for the limit", suspects[0])
	}
	suspects, isProven := l.judge(at(13))
	var order []int
	for _, c := range suspects {
		order = append(order, c.PID)
	}
	if !isProven || !slices.Equal(order, []int{5, 4, 3, 2, 6, 1}) {
		t.Errorf("the order is %v, proven: %v", order, isProven)
	}
}
