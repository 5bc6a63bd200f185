package rules

import (
	"time"

	"github.com/tanist-ha/tanist/ha/internal/state"
)

// Members never wait for each other (safety 15.1). A rule that lets another member go first says
// so in its verdict, and the node publishes that. A wait that protects no commit ends when the
// other member turns out to wait for this node.

// yieldingTo marks the verdict as a wait for a member that goes first.
func (d Verdict) yieldingTo(name string) Verdict { d.yieldsTo = name; return d }

// advisingReinit marks the verdict as a wait that only tanistctl reinit may end.
func (d Verdict) advisingReinit() Verdict { d.advisesReinit = true; return d }

// NoteWait records in the view what other members and operators have to know about a verdict.
func NoteWait(now time.Time, v *state.View, d *Verdict) {
	if d.yieldsTo != "" {
		v.Internal.Yield = state.Yield{To: d.yieldsTo, At: now}
	}
	if d.advisesReinit {
		v.Internal.Reinit = state.ReinitAdvice{Text: d.Text, At: now, IsStarting: v.Task != nil}
	}
}

// awaitsThisNode reports whether a member has answered in this vacancy that it waits for us.
func awaitsThisNode(v *state.View, name string) bool {
	return hasAnswer(v, name, v.Vacancy.Since) && v.Peers[name].Answer.Awaits == v.Self.Name
}

// memberAboutToLead names a member that may take the leader key without this node, by its answer
// from since on. isKnown is false while answers are missing.
func memberAboutToLead(
	now time.Time, v *state.View, since time.Time,
) (name string, isKnown bool, polls []state.Action) {
	isKnown = true
	for _, m := range requestCandidates(v, "") {
		polls = append(polls, ask(now, v, &m, since, maxAwaitedAge)...)
		switch a := v.Peers[m.Name].Answer; {
		case !hasAnswer(v, m.Name, since):
			isKnown = false
		case a.Reachable && !a.NoData && v.Candidate(&m, &a).Barred() == "" && !awaitsThisNode(v, m.Name):
			name = m.Name
		}
	}
	return name, isKnown, polls
}

// failoverHint names the command that promotes this node, when that makes sense, and what is lost.
func failoverHint(v *state.View, condition, loss string) string {
	return " (hint: " + condition + ", tanistctl failover --candidate " + v.Self.Name + " promotes this node, and " +
		loss + " are lost)"
}
