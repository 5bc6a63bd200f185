package hatest

import (
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// throttled is the profile in which agents are short of CPU time, so that their timers fire late
// and their requests get longer timeouts (safety section 4). Its value is that of release 0.7.0.
const throttled Profile = "starved"

// throttle makes the timers of the agent of n fire late for d, and its first logins slow.
func (w *World) throttle(n *node, d time.Duration) {
	w.logf("%s is short of CPU time for %s", n.name, d)
	n.lastFaultAt, n.throttledUntil = w.clock.Now, w.clock.Now.Add(d)
}

// timerDelay is how late a timer that is due at t fires.
func (n *node) timerDelay(t time.Time) time.Duration {
	if !t.Before(n.throttledUntil) {
		return 0
	}
	return n.w.randDuration(150*time.Millisecond, 150*time.Millisecond+n.w.settings().TTL/40)
}

// How long after its start a throttled standby lets its agent log in, and answers its query.
const (
	firstLoginTime  = 2 * time.Second
	firstAnswerTime = 5 * time.Second
)

// withSlowLogin returns what is left of an observation while the agent's first login is pending,
// and then its first query times out.
func (n *node) withSlowLogin(o postgres.Observation) postgres.Observation {
	now := n.w.clock.Now
	if !now.Before(n.throttledUntil) || o.SQL == nil || !o.SQL.InRecovery {
		return o
	}
	switch age := now.Sub(o.SQL.StartedAt); {
	case age < firstLoginTime:
		o.SQL, o.Accepting, o.SQLError, o.LoginAge = nil, postgres.AcceptingNo, "no answer yet", 0
	case age < firstAnswerTime:
		o.SQL, o.SQLError = nil, "canceling statement due to statement timeout"
	}
	return o
}

// throttledFault throttles a node, often the leader, during an ordinary fault.
func (w *World) throttledFault(n *node) {
	w.throttle(w.leaderOr(n), w.randDuration(20*time.Second, time.Minute))
	w.ordinaryFault(n)
}
