package generate

import "strconv"

const (
	dynamic = "bootstrap.dcs."
	etcdTTL = 10 // seconds
)

// etcdTTLComment has the figures of ha.NewBudget for the timeouts below.
const etcdTTLComment = `A lost host is replaced after about 10 s. The trade-off: a primary whose host or network
stalls for more than 6 s (2 s with a watchdog) may be stopped, and its last commits may be lost.
If hosts stall that long, use ttl 30, loop_wait 10 and retry_timeout 10, which allow 15 s.`

// setTimeouts chooses how soon a lost host is replaced. Only etcd gets the short ttl: Consul and
// ZooKeeper would raise it or leave little authority, and an API server would get too much load.
// Timeouts from the environment are completed with the agent's defaults, for which they were meant.
func (f *File) setTimeouts() {
	isGiven := f.hasAny(dynamic+"ttl", dynamic+"loop_wait", dynamic+"retry_timeout")
	if isGiven || !f.hasAny("embedetcd", "etcd3", "etcd") {
		f.setDefault(dynamic+"ttl", 30)
		f.setDefault(dynamic+"loop_wait", 10)
		f.setDefault(dynamic+"retry_timeout", 10)
		return
	}
	f.set(dynamic+"ttl", etcdTTL)
	f.set(dynamic+"loop_wait", 2)
	f.set(dynamic+"retry_timeout", 4)
	f.setDefault(dynamic+"failsafe_mode", true)
	f.setDefault(dynamic+"tanist.minimum_ttl", etcdTTL)
}

// explainTimeouts adds the comment, unless the file is derived from one with other timeouts.
func (f *File) explainTimeouts() {
	if f.text(dynamic+"ttl") == strconv.Itoa(etcdTTL) && f.text(dynamic+"loop_wait") == "2" {
		f.comment(dynamic+"ttl", etcdTTLComment)
	}
}
