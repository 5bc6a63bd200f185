package hatest

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// cycleSlack is how long members may wait for each other before they have to notice it: each polls
// the other once, and an answer may be two seconds old.
const cycleSlack = 3500 * time.Millisecond

// yieldedTo is the member that n lets go first, and when it last decided that. It is nil if there
// is none, or if the two cannot hear of each other. A member that starts its server has stopped
// waiting, although it still shows its last wait for a few seconds.
func (n *node) yieldedTo() (*node, time.Time) {
	w, a := n.w, n.agent
	if a == nil || n.isPatroni || w.isLossy {
		return nil, time.Time{}
	}
	if t := a.machine.View().Task; t != nil && t.Task.Kind == postgres.TaskStart && a.rule == "task.running" {
		return nil, time.Time{}
	}
	y := a.machine.View().Internal.Yield
	other, at := w.node(y.To), a.toWorldTime(y.At)
	if y.At.Equal(a.lastStepAt) {
		at = w.clock.Now
	}
	if other == nil || w.clock.Now.Sub(at) >= state.YieldLifetime || w.areDisconnected(n, other) {
		return nil, time.Time{}
	}
	return other, at
}

// branchAdvice is part of the message that leaves the choice between two branches to an operator.
const branchAdvice = "but its timeline is missing too many commits of the last leader"

// whyWaitIsHarmless returns the exemption under which a may wait for n although n waits for a.
// Nothing that n waits for holds its replay up.
func (a *agent) whyWaitIsHarmless(n *node) exemption {
	v := a.machine.View()
	awaitsPosition := a.rule == "vacant.undecided" && !a.machine.Brief().Until.IsZero() ||
		a.rule == "vacant.stopped-first"
	switch {
	case v.Vacancy.Since.IsZero() || v.Internal.Yield.At.Before(v.Vacancy.Since):
		return exemptEarlierElection
	case a.rule == "vacant.newcomer": // it comes after vacant.candidate-named, and waits for nobody
		return exemptEndedWait
	case awaitsPosition && n.agent != nil && !n.agent.machine.View().Local.LowerBound.IsZero():
		return exemptWaitForReplay
	case a.rule == "vacant.behind" && strings.Contains(a.machine.Brief().Reason.Text, branchAdvice):
		return exemptTwoBranches
	case a.rule == "vacant.left-behind" && a.n.wasPromotedByHandTo(a.n.server.Position().Timeline):
		return exemptBranchByHand
	case a.rule == "vacant.left-behind" && n.hasNamesakeAhead():
		return exemptAwaitsNamesake
	}
	return ""
}

// checkNoCycle checks that n does not wait for a member that waits for n, directly or through
// others (safety 15.1).
func (w *World) checkNoCycle(n *node) {
	cycle, confirmed := []string{n.name}, w.clock.Now
	var harmless exemption
	for waiting := n; ; {
		next, at := waiting.yieldedTo()
		if next == nil || next != n && slices.Contains(cycle, next.name) {
			n.inCycleSince, n.excusedSince = time.Time{}, time.Time{}
			return
		}
		if cycle = append(cycle, next.name); at.Before(confirmed) {
			confirmed = at
		}
		harmless = cmp.Or(harmless, waiting.agent.whyWaitIsHarmless(next))
		if waiting = next; next == n {
			break
		}
	}
	if n.excusesCycle(harmless) {
		n.inCycleSince = time.Time{}
		return
	}
	if n.inCycleSince.IsZero() {
		n.inCycleSince = w.clock.Now
	}
	if confirmed.Sub(n.inCycleSince) > cycleSlack && !(w.hasFaultyNamesake() && w.exempt(exemptSharedName)) {
		w.violate("members wait for each other (%s): %s", strings.Join(cycle, " for "), w.describeNodes())
	}
}

// excusesCycle reports whether the exemption e still covers the cycle through n. A wait in
// vacant.left-behind is harmless only because it ends after W.
func (n *node) excusesCycle(e exemption) bool {
	w := n.w
	if e != exemptBranchByHand && e != exemptAwaitsNamesake {
		n.excusedSince = time.Time{}
		return w.exempt(e)
	}
	if n.excusedSince.IsZero() {
		n.excusedSince = w.clock.Now
	}
	return w.clock.Now.Sub(n.excusedSince) <= w.longestTTL && w.exempt(e)
}
