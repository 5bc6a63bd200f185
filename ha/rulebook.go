package ha

import (
	"fmt"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/ha/internal/rules"
	"github.com/tanist-ha/tanist/ha/internal/state"
)

// Rulebook is the ordered list of rules: sections in order, rules in order, first match wins. It is
// a value, so that a test can replace a rule by a broken one.
type Rulebook struct{ Sections []Section }

// Section is a run of rules for one situation.
type Section struct {
	Name string
	// Applies reports whether the section's rules are evaluated, or why not.
	Applies func(now time.Time, v *View) (bool, string)
	Rules   []Rule
	// Beside says that the actions of its rules run in parallel with everything else: while one
	// cannot start, the next rules are evaluated. In other sections the node waits for it.
	Beside bool
	// Paused reports which of its rules apply in maintenance mode. If nil, none does. The rulebook
	// calls it, so that no rule has to check.
	Paused func(RuleID) bool

	appliesToMemberPause bool   // Paused also applies while this member alone is paused
	traceID              RuleID // the cached result of id; empty for a custom section
}

// id is what the trace calls the whole section.
func (s *Section) id() RuleID {
	if s.traceID != "" {
		return s.traceID
	}
	return RuleID(s.Name + ".*")
}

// StandardRules is the rulebook that every node uses. docs/reference/rules.md says what each rule
// does.
func StandardRules() *Rulebook {
	b := &Rulebook{}
	for _, s := range rules.Standard() {
		b.Sections = append(b.Sections, publicSection(s))
	}
	return b
}

// publicSection makes a standard section take a [View].
func publicSection(s rules.Section) Section {
	public := Section{
		Name:                 s.Name,
		Applies:              func(now time.Time, v *View) (bool, string) { return s.Applies(now, v.state()) },
		Beside:               s.Beside,
		Paused:               s.Paused(),
		appliesToMemberPause: s.Local,
	}
	public.traceID = public.id()
	for _, r := range s.Rules {
		check := r.Check
		public.Rules = append(public.Rules, Rule{
			ID:    r.ID,
			Check: func(now time.Time, v *View) Verdict { return check(now, v.state()) },
		})
	}
	return public
}

// Decision is the next step, and why.
type Decision struct {
	Reason Reason
	Do     []Action  // the actions to begin; empty if the node waits
	Next   time.Time // when to decide again if no event arrives
	Until  time.Time // when the wait ends at the latest; zero if it has no deadline
	Trace  []Skipped // the earlier rules, and why each was skipped
}

// Decide names the next step by the standard rules. It changes nothing.
func Decide(now time.Time, v *View) Decision { return StandardRules().Decide(now, v) }

// Decide names the next step, and when to decide again: as soon as the passing of time alone could
// change the verdict of an evaluated rule.
func (b *Rulebook) Decide(now time.Time, v *View) Decision {
	asked := *v.state()
	d, _ := b.decide(now, &asked, nil)
	return d
}

// decide is Decide on a scratch view, in which it records when to decide again. It overwrites
// trace, if one is given. isFailure is true if the decision reports a failure.
func (b *Rulebook) decide(now time.Time, v *state.View, trace []Skipped) (Decision, rules.Verdict) {
	v.Now, v.Due = now, now.Add(v.Settings.LoopWait)
	trace = slices.Grow(trace[:0], 72)
	clusterPaused, memberPaused := v.IsPaused(), rules.MemberPaused(v)
	prefix, inMaintenance := "", "this member is paused"
	if clusterPaused {
		prefix, inMaintenance = "PAUSE: ", "the cluster is in maintenance mode"
	}
	for i := range b.Sections {
		s := &b.Sections[i]
		paused := clusterPaused || memberPaused && s.appliesToMemberPause
		if paused && s.Paused == nil {
			trace = append(trace, Skipped{s.id(), inMaintenance})
			continue
		}
		if ok, why := s.Applies(now, (*View)(v)); !ok {
			trace = append(trace, Skipped{s.id(), why})
			continue
		}
		for j := range s.Rules {
			r := &s.Rules[j]
			if paused && !s.Paused(r.ID) {
				trace = append(trace, Skipped{r.ID, inMaintenance})
				continue
			}
			d := rules.Gate(now, v, r.ID, r.Check(now, (*View)(v)), b.checkOf)
			rules.StopBeforeRelease(now, v, &d)
			if !rules.ResolveVerdict(now, v, &d, s.Beside) {
				trace = append(trace, Skipped{r.ID, d.Text})
				continue
			}
			reason := Reason{Rule: r.ID, Text: prefix + d.Text}
			return Decision{Reason: reason, Do: d.Do, Next: v.Due, Until: d.Until, Trace: trace}, d
		}
	}
	return Decision{Reason: Reason{Rule: "none", Text: "no rule applies"}, Next: v.Due, Trace: trace}, rules.Verdict{}
}

// checkOf returns the check of a rule for the gate, which so follows [Rulebook.Replace]. A
// standard rule that an embedder has removed from the book passes. A check that no rulebook has
// is a bug, and refuses.
func (b *Rulebook) checkOf(id RuleID) func(time.Time, *state.View) Verdict {
	for _, s := range b.Sections {
		for _, r := range s.Rules {
			if r.ID == id {
				return func(now time.Time, v *state.View) Verdict { return r.Check(now, (*View)(v)) }
			}
		}
	}
	verdict := Wait("refusing to request the leader key: the check "+string(id)+" does not exist", time.Time{})
	if slices.Contains(standardIDs, id) {
		verdict = Pass("this rule was removed from the rulebook")
	}
	return func(time.Time, *state.View) Verdict { return verdict }
}

var standardIDs = StandardRules().IDs()

// IDs lists the rules in order.
func (b *Rulebook) IDs() []RuleID {
	var ids []RuleID
	for _, s := range b.Sections {
		for _, r := range s.Rules {
			ids = append(ids, r.ID)
		}
	}
	return ids
}

// Replace returns a copy of the book in which rule id has another check. It is how tests break a
// rule on purpose. If the rule is a check before the leader key, the new check applies to every
// request for that key.
func (b *Rulebook) Replace(id RuleID, check func(now time.Time, v *View) Verdict) (*Rulebook, error) {
	n := &Rulebook{Sections: make([]Section, len(b.Sections))}
	found := false
	for i, s := range b.Sections {
		s.Rules = append([]Rule(nil), s.Rules...)
		for j := range s.Rules {
			if s.Rules[j].ID == id {
				s.Rules[j].Check, found = check, true
			}
		}
		n.Sections[i] = s
	}
	if !found {
		return nil, fmt.Errorf("replace rule: there is no rule named %q", id)
	}
	return n, nil
}

// RuleName is one row of the list of rules.
type RuleName struct {
	Section string
	ID      RuleID
}

// Rules lists the standard rules in the order of their evaluation. Ids are stable: they appear in
// logs, metrics, REST responses and bug reports. docs/reference/rules.md says what each does.
func Rules() []RuleName {
	var list []RuleName
	for _, s := range StandardRules().Sections {
		for _, r := range s.Rules {
			list = append(list, RuleName{Section: s.Name, ID: r.ID})
		}
	}
	return list
}
