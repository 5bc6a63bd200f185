package hatest

import (
	"slices"
	"time"
)

// Namesakes is the profile of two agents with the same name on two hosts, each with a data
// directory of the cluster and an address of its own: an operator has copied a configuration. While
// one lives, the other is refused; when one dies, freezes or cannot be reached, the other starts,
// and finds a member key and perhaps a leader key of its own name, while the first one's server may
// still accept writes (safety 1.6).
const Namesakes Profile = "namesakes"

// duplicateNameFault takes out the running one of the two agents and starts the other soon after,
// or injects an ordinary fault.
func (w *World) duplicateNameFault(n *node) time.Duration {
	one, other := w.nodes[0], w.nodes[len(w.nodes)-1]
	if other.agent != nil && (one.agent == nil || other.server.PID() != 0 && w.rng.IntN(2) == 0) {
		one, other = other, one
	}
	if one.agent == nil {
		w.restartAgent(one, w.randDuration(0, time.Second))
		return w.randDuration(time.Second, 5*time.Second)
	}
	one.lastFaultAt, other.lastFaultAt = w.clock.Now, w.clock.Now
	soon := w.randDuration(time.Millisecond, 4*time.Second)
	switch w.rng.IntN(6) {
	case 0, 1, 2:
		one.killAgent()
		w.restartAgent(one, w.randDuration(20*time.Second, 100*time.Second))
		w.restartAgent(other, soon)
	case 3:
		w.pauseAgent(one, w.randDuration(5*time.Second, 50*time.Second))
		w.restartAgent(other, soon)
	case 4:
		w.isolate(one, w.randDuration(5*time.Second, 50*time.Second))
		w.restartAgent(other, soon)
	default:
		w.ordinaryFault(n)
	}
	return w.randDuration(5*time.Second, 50*time.Second)
}

// removeDuplicateNode simulates the operator who notices, and removes one of the two permanently.
// The one that led last stays, or else the one with more WAL: all others may lag too far to lead.
func (w *World) removeDuplicateNode() {
	if w.opts.Profile != Namesakes {
		return
	}
	kept, removed := w.nodes[0], w.nodes[len(w.nodes)-1]
	if w.lastHolder == removed || w.lastHolder != kept && isAhead(removed, kept) {
		kept, removed = removed, kept
	}
	w.logf("operator: removes %s, and keeps %s", removed.name, kept.name)
	removed.killHost()
	removed.isRemoved = true
}

// hasFaultyNamesake reports whether both hosts with the same name run an agent, or both a server:
// the member key and the WAL sender may then be the wrong one's.
func (w *World) hasFaultyNamesake() bool {
	if w.opts.Profile != Namesakes {
		return false
	}
	one, other := w.nodes[0], w.nodes[len(w.nodes)-1]
	return one.server.PID() != 0 && other.server.PID() != 0 || w.hasRunningNamesake(one) && one.agent != nil
}

// hasNamesakeAhead reports whether another host with the name of n has more WAL.
func (n *node) hasNamesakeAhead() bool {
	return slices.ContainsFunc(n.w.nodes, func(other *node) bool {
		return other != n && other.memberName == n.memberName && isAhead(other, n)
	})
}

// hasRunningNamesake reports whether another agent runs under the name of n.
func (w *World) hasRunningNamesake(n *node) bool {
	return slices.ContainsFunc(w.nodes, func(other *node) bool {
		return other != n && other.memberName == n.memberName && other.agent != nil
	})
}
