package hatest

import "time"

// starved is the profile in which agents are short of CPU time, so that their timers fire late and
// their requests get longer timeouts (safety section 4).
const starved Profile = "starved"

// throttle makes the timers of the agent of n fire late for d.
func (w *World) throttle(n *node, d time.Duration) {
	w.logf("%s is short of CPU time for %s", n.name, d)
	n.lastFaultAt, n.starvedUntil = w.clock.Now, w.clock.Now.Add(d)
}

// timerDelay is how late a timer that is due at t fires.
func (n *node) timerDelay(t time.Time) time.Duration {
	if !t.Before(n.starvedUntil) {
		return 0
	}
	return n.w.randDuration(150*time.Millisecond, 150*time.Millisecond+n.w.settings().TTL/40)
}

// starvedFault starves a node, often the leader, during an ordinary fault.
func (w *World) starvedFault(n *node) {
	w.throttle(w.leaderOr(n), w.randDuration(20*time.Second, time.Minute))
	w.ordinaryFault(n)
}
