package hatest

import (
	"time"

	"github.com/tanist-ha/tanist/ha"
)

// Overdue reports whether a node that waits on d, with an unchanged view, would decide differently
// before its next wake-up: what, and from when. That means a rule is evaluated too late. late is
// empty otherwise.
func Overdue(rules *ha.Rulebook, since time.Time, d ha.Decision, v *ha.View) (late ha.Decision, due time.Time) {
	const grain = time.Microsecond
	lo, hi := since, d.Next.Add(-grain)
	if len(d.Do) > 0 || d.Next.IsZero() || !hi.After(lo) {
		return ha.Decision{}, time.Time{}
	}
	decidesDifferently := func(at time.Time) bool {
		late = rules.Decide(at, v)
		return len(late.Do) > 0 || late.Reason.Rule != d.Reason.Rule
	}
	if !decidesDifferently(hi) {
		return ha.Decision{}, time.Time{}
	}
	for hi.Sub(lo) > grain {
		if middle := lo.Add(hi.Sub(lo) / 2); decidesDifferently(middle) {
			hi = middle
		} else {
			lo = middle
		}
	}
	return rules.Decide(hi, v), hi
}

// checkPunctual checks that a node wakes up as soon as its decision would change.
func (w *World) checkPunctual(a *agent) {
	if !w.opts.Punctual || a.lastStepAt.IsZero() {
		return
	}
	d := a.machine.Brief()
	if late, due := Overdue(w.rules(), a.lastStepAt, d, a.machine.View()); late.Reason.Rule != "" {
		w.violate("%s looks again %s after %s was due, at rest by %s: %s",
			a.n.name, d.Next.Sub(due), late.Reason.Rule, d.Reason.Rule, late.Reason.Text)
	}
}

func (w *World) rules() *ha.Rulebook {
	if w.opts.Rules != nil {
		return w.opts.Rules
	}
	return standardRules
}

var standardRules = ha.StandardRules()
