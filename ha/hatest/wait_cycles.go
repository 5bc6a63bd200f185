package hatest

import (
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/ha/internal/state"
)

// cycleSlack is how long members may wait for each other before they have to notice it: each polls
// the other once, and an answer may be two seconds old.
const cycleSlack = 3500 * time.Millisecond

// yieldedTo is the member that n lets go first, and when it last decided that. It is nil if there
// is none, or if the two cannot hear of each other.
func (n *node) yieldedTo() (*node, time.Time) {
	w, a := n.w, n.agent
	if a == nil || n.isPatroni || w.isLossy {
		return nil, time.Time{}
	}
	v := a.machine.View()
	y := v.Internal.Yield
	if v.Vacancy.Since.IsZero() || y.At.Before(v.Vacancy.Since) { // a member has taken the key since
		return nil, time.Time{}
	}
	other, at := w.node(y.To), a.toWorldTime(y.At)
	if y.At.Equal(a.lastStepAt) {
		at = w.clock.Now
	}
	if other == nil || w.clock.Now.Sub(at) >= state.YieldLifetime || w.areDisconnected(n, other) ||
		a.awaitsReplay(other) {
		return nil, time.Time{}
	}
	return other, at
}

// awaitsReplay reports whether a waits, with a time limit, for the end of the replay on n. Nothing
// that n waits for holds that up.
func (a *agent) awaitsReplay(n *node) bool {
	return a.rule == "vacant.undecided" && !a.machine.Brief().Until.IsZero() &&
		n.agent != nil && !n.agent.machine.View().Local.LowerBound.IsZero()
}

// checkNoCycle checks that n does not wait for a member that waits for n, directly or through
// others (safety 15.1).
func (w *World) checkNoCycle(n *node) {
	cycle, confirmed := []string{n.name}, w.clock.Now
	for next := n; ; {
		var at time.Time
		if next, at = next.yieldedTo(); next == nil || next != n && slices.Contains(cycle, next.name) {
			n.inCycleSince = time.Time{}
			return
		}
		if cycle = append(cycle, next.name); at.Before(confirmed) {
			confirmed = at
		}
		if next == n {
			break
		}
	}
	if n.inCycleSince.IsZero() {
		n.inCycleSince = w.clock.Now
	}
	if confirmed.Sub(n.inCycleSince) > cycleSlack && !w.hasFaultyNamesake() {
		w.violate("members wait for each other (%s): %s", strings.Join(cycle, " for "), w.describeNodes())
	}
}
