package ha

import (
	"time"

	"github.com/tanist-ha/tanist/ha/internal/rules"
	"github.com/tanist-ha/tanist/ha/internal/state"
)

// Rule is one row of the rulebook.
type Rule struct {
	ID    RuleID
	Check func(now time.Time, v *View) Verdict
}

// Wait lets a custom rule keep the node from what the rules below would do, and says why. The rule
// is asked again after each event, and at until; from then on it counts as passed. Zero: the wait
// has no end of its own.
func Wait(why string, until time.Time) Verdict { return rules.Wait(why, until) }

// RuleID is the stable name of a rule, for example "vacant.behind".
type RuleID = state.RuleID

// Reason is why a decision was made.
type Reason = rules.Reason

// Verdict is what one rule says.
type Verdict = rules.Verdict

// Pass lets a custom rule say that it does not apply, and why.
func Pass(why string) Verdict { return rules.Pass(why) }

// Act begins actions from a custom rule.
func Act(text string, do ...Action) Verdict { return rules.Act(text, do...) }

// Skipped is a rule that was skipped, and why.
type Skipped struct {
	Rule RuleID `json:"rule"`
	Why  string `json:"why"`
}
