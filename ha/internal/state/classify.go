package state

import (
	"strings"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/nodeapi"
)

// Rules go by kinds. This file gives a kind to the texts that arrive without one: those of
// PostgreSQL, and those of earlier releases. The latter are spelled out here, as they stay
// when today's wording changes.

// StartFault is the kind of a failed start. It is empty unless a rule depends on it.
type StartFault string

// The kinds of failed starts.
const (
	StartOverdue        StartFault = "overdue"  // it took longer than primary_start_timeout
	StartNoSpace        StartFault = "no space" // a volume is full
	StartRefusesHistory StartFault = "history"  // the WAL is not part of the newest timeline
)

// startFaultOf classifies what the server has logged.
func startFaultOf(problem string) StartFault {
	if strings.Contains(problem, "is not a child of this server's history") ||
		strings.Contains(problem, "does not contain minimum recovery point") {
		return StartRefusesHistory
	}
	if strings.Contains(problem, "No space left on device") || strings.Contains(problem, "Disk quota exceeded") {
		return StartNoSpace
	}
	return ""
}

// classifyAnswer completes the answer of an earlier release, or of an embedder's own ha.Peers.
func classifyAnswer(a *nodeapi.PeerAnswer) {
	if a.GaveUpKind == "" && strings.Contains(a.GaveUp, "primary_start_timeout") {
		a.GaveUpKind = nodeapi.GaveUpStartTimeout
	}
}

// ReleasedForSwitchover reports whether a member last released the leader key on request. Releases
// before 0.7.0 publish only the text.
func ReleasedForSwitchover(m *dcs.MemberData) bool {
	return m.TanistSwitchover || strings.HasPrefix(m.TanistCause, "a switchover was ")
}

// ClassifyLease completes a lease that was just decoded.
func ClassifyLease(l *Lease) { l.Internal.Released = l.Internal.Released || l.Cause == "released" }

// ClassifyView completes a view that was just decoded from a flight record.
func ClassifyView(v *View) {
	ClassifyLease(&v.Lease)
	if t := v.Task; t != nil && wasOverdue(t.Cancelled) {
		t.Internal.Overdue = true
	}
	if l := &v.Local; l.StartProblem == "the start took longer than primary_start_timeout" {
		l.Internal.StartFault = StartOverdue
	} else if l.Internal.StartFault == "" {
		l.Internal.StartFault = startFaultOf(l.StartProblem)
	}
	if l := &v.Local; l.Internal.StartFault == StartRefusesHistory && l.Internal.Refusals == 0 {
		l.Internal.Refusals = l.StartFailures // releases before 0.8.0 counted all failures as refusals
	}
	for name, p := range v.Peers {
		classifyAnswer(&p.Answer)
		v.Peers[name] = p
	}
}

// ClassifyAction completes an action of a flight record.
func ClassifyAction(a Action) Action {
	if c, ok := a.(CancelTask); ok && wasOverdue(c.Cause) {
		c.Overdue = true
		return c
	}
	return a
}

func wasOverdue(cause string) bool {
	return cause == "primary_start_timeout" || cause == "five minutes were not enough to archive what is left"
}
