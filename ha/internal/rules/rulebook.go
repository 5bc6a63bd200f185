package rules

import (
	"fmt"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/ha/internal/state"
)

// Rule is one row of the rulebook. Its comment in the source is its documentation for operators.
type Rule struct {
	ID    state.RuleID
	Check func(now time.Time, v *state.View) Verdict
}

// checkFunc is the function of a rule.
type checkFunc = func(now time.Time, v *state.View) Verdict

// beside is the check of a rule whose actions, all of them on one lane, go on beside everything
// else: while they cannot begin, the next rules speak.
func beside(lane state.Lane, check checkFunc) checkFunc {
	return func(now time.Time, v *state.View) Verdict {
		if !v.IsLaneFree(lane) {
			return pass(v.Lanes[lane].Name + " is in progress")
		}
		d := check(now, v)
		d.beside = true
		return d
	}
}

// reportsFailure wraps the check of a rule that decides only when something has failed. Its
// decisions are logged as warnings.
func reportsFailure(check checkFunc) checkFunc {
	return func(now time.Time, v *state.View) Verdict { return check(now, v).asFailure() }
}

// Section is a run of rules for one situation. Applies reports whether the section is looked at;
// its answer is the reason why not.
type Section struct {
	Name    string
	Applies func(now time.Time, v *state.View) (bool, string)
	Rules   []Rule
	// Beside says that the actions of its rules run in parallel with everything else: while one
	// cannot start, the next rules are evaluated. In other sections the node waits for it.
	Beside bool
	// Paused says which of its rules hold in maintenance mode; nil: none. The rulebook applies it,
	// so that no rule has to ask.
	Paused func(state.RuleID) bool

	Local bool // Paused also applies while this member alone is paused
}

// Verdict is what one rule says.
type Verdict struct {
	matched bool
	beside  bool           // if the actions cannot begin now, the next rules speak
	lapses  bool           // it counts until Until
	failure bool           // it reports a failure, and is logged as a warning
	Text    string         // why it matched, or why it passed
	Do      []state.Action // what to begin; empty: wait
	// when to decide again at the latest, if nothing happens; zero: the next heartbeat (see
	// View.before)
	Next time.Time
	// when this wait ends at the latest (safety section 15); zero: it is not a wait, or ends by the
	// act of another
	Until time.Time
}

// pass says that the rule does not apply, and why.
func pass(why string) Verdict { return Verdict{Text: why} }

// act begins actions, as soon as their lanes are free and the pause after a failure is over: the
// rulebook sees to that.
func act(text string, do ...state.Action) Verdict { return Verdict{matched: true, Text: text, Do: do} }

// wait ends the chain: there is nothing to do until something happens, or the answer of a rule that
// was asked changes with the time.
func wait(format string, args ...any) Verdict {
	return Verdict{matched: true, Text: sentence(format, args)}
}

// hindered is what becomes of a verdict whose actions cannot begin now.
func (d Verdict) hindered(why string, beside bool) Verdict {
	mark := "; waiting, as "
	if strings.HasSuffix(d.Text, "?") {
		mark = " Waiting, as "
	}
	d.matched, d.Text, d.Do = !d.beside && !beside, d.Text+mark+why, nil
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

func sentence(format string, args []any) string {
	if len(args) == 0 {
		return format
	}
	return fmt.Sprintf(format, args...)
}

// Pass lets a custom rule say that it does not apply, and why.
func Pass(why string) Verdict { return pass(why) }

// Act begins actions from a custom rule.
func Act(text string, do ...state.Action) Verdict { return act(text, do...) }

// earliest returns the earlier of two times, where zero means never.
func earliest(a, b time.Time) time.Time {
	if a.IsZero() || (!b.IsZero() && b.Before(a)) {
		return b
	}
	return a
}
