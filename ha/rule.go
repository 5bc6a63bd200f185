package ha

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/ha/internal/rules"
	"github.com/tanist-ha/tanist/ha/nodeapi"
)

// Rule is one row of the rulebook.
type Rule struct {
	ID    RuleID
	Check func(now time.Time, v *View) Verdict
}

// Wait is the verdict of a custom rule that blocks the rules after it, and says why. The rule is
// evaluated again after each event, and at until. From then on it counts as passed. A zero until
// means that the wait has no deadline. Keep a wait in the section vacant short: see
// [Rulebook.Insert].
func Wait(why string, until time.Time) Verdict { return rules.Wait(why, until) }

// RuleID is the stable name of a rule, for example "vacant.behind". The part before the dot is the
// rule's section: "vacant" has the rules for a cluster without a leader. The log and tanistctl
// explain show the id of each decision, and docs/reference/rules.md describes each rule.
type RuleID = nodeapi.RuleID

// Reason is why a decision was made: the id of the Rule, and a sentence (Text).
type Reason = nodeapi.Reason

// Verdict is the result of one rule. Make one with [Pass], [Wait] or [Act]. Text is the reason, Do
// the actions to begin, Next the latest time to decide again, and Until the end of a wait. See
// [rules.Verdict].
type Verdict = rules.Verdict

// Pass lets a custom rule say that it does not apply, and why.
func Pass(why string) Verdict { return rules.Pass(why) }

// Act is the verdict of a custom rule that begins actions. text says why.
func Act(text string, do ...Action) Verdict { return rules.Act(text, do...) }

// Skipped is a rule that was skipped, and why.
type Skipped struct {
	Rule RuleID `json:"rule"`
	Why  string `json:"why"`
}

// Place is where a custom rule stands in a rulebook.
type Place struct {
	id    RuleID
	after bool
}

// Before is the place in front of the rule id, which is then evaluated only if the new one passes.
func Before(id RuleID) Place { return Place{id: id} }

// After is the place behind the rule id.
func After(id RuleID) Place { return Place{id: id, after: true} }

// Insert returns a copy of the book with custom rules, in the section of the rule that at names.
// [Rules] lists the standard rules.
//
//	rule := ha.Rule{ID: "own.region", Check: preferSeoul}
//	book, err := ha.StandardRules().Insert(ha.Before("vacant.acquire"), rule)
//
// A check returns [Pass], [Wait] or [Act]. It must depend only on its arguments, use no clock or
// network, and change nothing. It is called at each event, and at each time that a rule has named.
// All members of a cluster should have the same rules. Package hatest runs them in simulated time.
//
// A rule may delay this member's promotion by some seconds, but cannot bar it. The other members do
// not know its verdict. They still wait for this member if it has the most WAL or is the
// synchronous standby, so the cluster has no primary for as long as the rule waits. To bar a
// member, also for a while, set [Tags].NoFailover and call [Node.Reload], or Reload of its agent.
func (b *Rulebook) Insert(at Place, rules ...Rule) (*Rulebook, error) {
	ids := b.IDs()
	for _, r := range rules {
		switch {
		case r.ID == "":
			return nil, errors.New("insert rule: it has no ID")
		case r.Check == nil:
			return nil, fmt.Errorf("insert rule %q: it has no Check", r.ID)
		case slices.Contains(ids, r.ID):
			return nil, fmt.Errorf("insert rule: a rule named %q already exists", r.ID)
		}
		ids = append(ids, r.ID)
	}
	n := &Rulebook{Sections: slices.Clone(b.Sections)}
	for i := range n.Sections {
		s := &n.Sections[i]
		j := slices.IndexFunc(s.Rules, func(r Rule) bool { return r.ID == at.id })
		if j < 0 {
			continue
		}
		if at.after {
			j++
		}
		s.Rules = slices.Insert(slices.Clone(s.Rules), j, rules...)
		return n, nil
	}
	return nil, fmt.Errorf("insert rule: there is no rule named %q to insert it next to", at.id)
}
