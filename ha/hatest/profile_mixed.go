package hatest

import (
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
)

// Mixed is the profile in which every second member behaves as Patroni does, as far as its peers
// can tell. Such a member has no guard, neither publishes nor reads the fields that tanist adds to
// member keys, answers no long poll, lacks the waits of tanist's election, and sees a change of the
// store only in its next loop, unless it concerns the leader key. Otherwise it runs tanist's rules:
// this is no model of Patroni's own safety. Its agent is never killed or frozen alone (assumption
// A7).
const Mixed Profile = "mixed"

// patroniRules are the standard rules without those that have no counterpart in Patroni.
var patroniRules = sync.OnceValue(func() *ha.Rulebook {
	lacks := []ha.RuleID{
		"vacant.heir", "vacant.handed-to-us", "vacant.lease-alive",
		"vacant.left-behind", "vacant.newcomer", "leader.event", "leader.long-recovery", "handover.offer",
	}
	b := ha.StandardRules()
	for i := range b.Sections {
		s := &b.Sections[i]
		s.Rules = slices.DeleteFunc(slices.Clone(s.Rules), func(r ha.Rule) bool { return slices.Contains(lacks, r.ID) })
	}
	return b
})

// mixedFault is a fault that Patroni is built to survive.
func (w *World) mixedFault(n *node) {
	n = w.leaderOr(n)
	n.lastFaultAt = w.clock.Now
	long := w.randDuration(time.Second, time.Minute)
	switch w.rng.IntN(9) {
	case 0:
		n.killHost()
		w.restartAgent(n, long)
	case 1:
		w.logf("%s postmaster killed", n.name)
		n.server.Kill()
	case 2:
		w.isolate(n, long)
	case 3:
		w.storeOutage(long)
	case 4:
		w.sendCommand(n, ha.Restart{})
	case 5:
		if !n.isPatroni {
			w.pauseAgent(n, long)
		}
	default:
		w.plannedFault(n)
	}
}

// hintDelay is how long the notification of a change takes to reach n.
func (n *node) hintDelay(h dcs.Hint) time.Duration {
	if n.isPatroni && h.Key != "leader" {
		return n.w.randDuration(0, n.agent.machine.View().Settings.LoopWait)
	}
	return n.w.randDuration(300*time.Microsecond, 8*time.Millisecond)
}

// stripTanistFields takes tanist's own fields out of the member keys that Patroni has written, or
// reads.
func (w *World) stripTanistFields(a *agent, e ha.Event) ha.Event {
	read, ok := e.(ha.Loaded)
	if !ok || w.opts.Profile != Mixed {
		return e
	}
	read.Cluster.Members = slices.Clone(read.Cluster.Members)
	for i := range read.Cluster.Members {
		m := &read.Cluster.Members[i]
		if m.Name == a.n.memberName || !a.n.isPatroni && !w.node(m.Name).isPatroni {
			continue
		}
		for field, value := range reflect.ValueOf(&m.Data).Elem().Fields() {
			if strings.HasPrefix(field.Name, "Tanist") {
				value.SetZero()
			}
		}
	}
	return read
}
