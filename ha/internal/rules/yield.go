package rules

import (
	"slices"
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

// chainOfWaits lists the named member, the one that it waits for, and so on, by their recent
// answers. The list ends with this node if it is reached.
func chainOfWaits(now time.Time, v *state.View, name string) (chain []string) {
	for name != "" && !slices.Contains(chain, name) {
		chain = append(chain, name)
		if name == v.Self.Name || !hasFreshAnswer(now, v, name, v.Vacancy.Since, state.YieldLifetime) {
			break
		}
		name = v.Peers[name].Answer.Awaits
	}
	return chain
}

// awaitsThisNode reports whether another member waits for us, directly or through others.
func awaitsThisNode(now time.Time, v *state.View, name string) bool {
	return slices.Contains(chainOfWaits(now, v, name), v.Self.Name)
}

// askChainOfWaits returns the polls that keep the chain of waits from the named member up to date.
func askChainOfWaits(now time.Time, v *state.View, name string, since time.Time) (polls []state.Action) {
	for _, n := range chainOfWaits(now, v, name) {
		if n != v.Self.Name {
			polls = append(polls, ask(now, v, v.Store.Cluster.Member(n), since, maxAwaitedAge)...)
		}
	}
	return polls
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
		case a.Reachable && !a.NoData && v.Candidate(&m, &a).Barred() == "" && !awaitsThisNode(now, v, m.Name):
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
