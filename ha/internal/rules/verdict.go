package rules

import (
	"fmt"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/ha/internal/state"
)

// Verdict is the result of one rule.
type Verdict struct {
	matched  bool
	parallel bool           // if the actions cannot begin now, the next rules are evaluated
	expires  bool           // from Until on, the verdict counts as a pass
	failure  bool           // it reports a failure, and is logged as a warning
	Text     string         // why it matched, or why it passed
	Do       []state.Action // the actions to begin; empty to wait
	// Next is the latest time to decide again if nothing happens. Zero means the next heartbeat
	// (see View.Before).
	Next time.Time
	// Until is the latest end of this wait (safety section 15). It is zero if this is not a wait,
	// or if only another actor can end it.
	Until time.Time

	yieldsTo      string // see yield.go
	advisesReinit bool
}

// pass says that the rule does not apply, and why.
func pass(why string) Verdict { return Verdict{Text: why} }

// act begins actions. The rulebook delays them until their lanes are free and any backoff is over.
func act(text string, do ...state.Action) Verdict { return Verdict{matched: true, Text: text, Do: do} }

// wait ends the chain of decisions. There is nothing to do until an event arrives, or time changes
// the verdict of a rule that was evaluated.
func wait(format string, args ...any) Verdict {
	return Verdict{matched: true, Text: formatText(format, args)}
}

// waitBecause is wait with a cause that may be empty.
func waitBecause(text, cause string) Verdict {
	if cause == "" {
		return wait("%s", text)
	}
	return wait("%s: %s", text, cause)
}

// blocked returns the verdict that replaces d when its actions cannot begin now.
func (d Verdict) blocked(why string, sectionIsParallel bool) Verdict {
	mark := "; waiting, as "
	if strings.HasSuffix(d.Text, "?") {
		mark = " Waiting, as "
	}
	d.matched, d.Text, d.Do = !d.parallel && !sectionIsParallel, d.Text+mark+why, nil
	return d
}

// until marks the wait as ending at t at the latest.
func (d Verdict) until(t time.Time) Verdict { d.Until = t; return d }

// asFailure marks the verdict as the report of a failure.
func (d Verdict) asFailure() Verdict { return d.asFailureIf(true) }

// asFailureIf marks the verdict as the report of a failure if failed is true.
func (d Verdict) asFailureIf(failed bool) Verdict {
	d.failure = d.failure || failed
	return d
}

// IsFailure reports whether a verdict reports a failure, so that it is logged as a warning. It is
// not a method, because package ha exports the methods of Verdict.
func IsFailure(d Verdict) bool { return d.failure }

func formatText(format string, args []any) string {
	if len(args) == 0 {
		return format
	}
	return fmt.Sprintf(format, args...)
}

// Pass lets a custom rule say that it does not apply, and why.
func Pass(why string) Verdict { return pass(why) }

// Act begins actions from a custom rule.
func Act(text string, do ...state.Action) Verdict { return act(text, do...) }

// Wait lets a custom rule block the rules below it, and says why. The rule is evaluated again after
// each event, and at until. From then on it counts as passed. If until is zero, the wait has no
// deadline.
func Wait(why string, until time.Time) Verdict {
	d := wait("%s", why).until(until)
	d.expires = !until.IsZero()
	return d
}

func formatSince(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return " (since " + t.Format(time.RFC3339) + ")"
}
