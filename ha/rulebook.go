package ha

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Rule is one row of the rulebook. Its comment in the source is its documentation for operators.
type Rule struct {
	ID    RuleID
	Check func(now time.Time, v *View) Verdict
}

// beside is the check of a rule whose actions, all of them on one lane, go on beside everything else: while they cannot begin, the next rules speak.
func beside(lane Lane, check func(now time.Time, v *View) Verdict) func(now time.Time, v *View) Verdict {
	return func(now time.Time, v *View) Verdict {
		if !v.free(lane) {
			return pass(v.Lanes[lane].Name + " is in progress")
		}
		d := check(now, v)
		d.beside = true
		return d
	}
}

// Section is a run of rules for one situation. Applies reports whether the section is looked at; its answer is the reason why not.
type Section struct {
	Name    string
	Applies func(now time.Time, v *View) (bool, string)
	Rules   []Rule
	// Beside says that the actions of its rules run in parallel with everything else: while one cannot start, the next rules are evaluated.
	// In other sections the node waits for it.
	Beside bool
	// Paused says which of its rules hold in maintenance mode; nil: none. The rulebook applies it, so that no rule has to ask.
	Paused func(RuleID) bool

	local bool   // Paused also applies while this member alone is paused
	all   RuleID // what the trace calls the whole section; "": made when it is asked for
}

// id is what the trace calls the whole section.
func (s *Section) id() RuleID {
	if s.all != "" {
		return s.all
	}
	return RuleID(s.Name + ".*")
}

// Rulebook is the ordered list of rules: sections in order, rules in order, first match wins. It is a value, so that a test can
// replace a rule by a broken one.
type Rulebook struct{ Sections []Section }

// Verdict is what one rule says.
type Verdict struct {
	matched bool
	beside  bool      // if the actions cannot begin now, the next rules speak
	lapses  bool      // it counts until Until
	Text    string    // why it matched, or why it passed
	Do      []Action  // what to begin; empty: wait
	Next    time.Time // when to decide again at the latest, if nothing happens; zero: the next heartbeat (see View.before)
	Until   time.Time // when this wait ends at the latest (safety section 15); zero: it is not a wait, or ends by the act of another
}

// Decision is the next step, and why.
type Decision struct {
	Reason Reason
	Do     []Action
	Next   time.Time
	Until  time.Time
	Trace  []Skipped
}

// pass says that the rule does not apply, and why.
func pass(why string) Verdict { return Verdict{Text: why} }

// act begins actions, as soon as their lanes are free and the pause after a failure is over: the rulebook sees to that.
func act(text string, do ...Action) Verdict { return Verdict{matched: true, Text: text, Do: do} }

// wait ends the chain: there is nothing to do until something happens, or the answer of a rule that was asked changes with the time.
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

func sentence(format string, args []any) string {
	if len(args) == 0 {
		return format
	}
	return fmt.Sprintf(format, args...)
}

// Decide names the next step by the standard rules. It changes nothing.
func Decide(now time.Time, v *View) Decision { return StandardRules().Decide(now, v) }

// Decide names the next step, and when to decide again: as soon as a rule that was asked could answer otherwise, only because time has
// passed.
func (b *Rulebook) Decide(now time.Time, v *View) Decision {
	asked := *v
	return b.decide(now, &asked, nil)
}

// decide is Decide over a view of its own, in which it notes when to look again. It overwrites trace, if one is given.
func (b *Rulebook) decide(now time.Time, v *View, trace []Skipped) Decision {
	v.Now, v.Due = now, now.Add(v.Settings.LoopWait)
	trace = slices.Grow(trace[:0], 72)
	clusterPaused, memberPaused := v.paused(), v.memberPaused()
	prefix, inMaintenance := "", "this member is paused"
	if clusterPaused {
		prefix, inMaintenance = "PAUSE: ", "the cluster is in maintenance mode"
	}
	for i := range b.Sections {
		s := &b.Sections[i]
		paused := clusterPaused || memberPaused && s.local
		if paused && s.Paused == nil {
			trace = append(trace, Skipped{s.id(), inMaintenance})
			continue
		}
		if ok, why := s.Applies(now, v); !ok {
			trace = append(trace, Skipped{s.id(), why})
			continue
		}
		for j := range s.Rules {
			r := &s.Rules[j]
			if paused && !s.Paused(r.ID) {
				trace = append(trace, Skipped{r.ID, inMaintenance})
				continue
			}
			d := r.Check(now, v)
			if why := v.hindrance(now, d.Do); why != "" {
				d = d.hindered(why, s.Beside)
			}
			if d.lapses && !v.before(now, d.Until) {
				d = pass(d.Text + ": waited long enough")
			}
			v.before(now, d.Next) // a time that has passed means: what is waited for comes as an event
			if !d.matched {
				trace = append(trace, Skipped{r.ID, d.Text})
				continue
			}
			v.before(now, d.Until)
			return Decision{Reason: Reason{Rule: r.ID, Text: prefix + d.Text}, Do: d.Do, Next: v.Due, Until: d.Until, Trace: trace}
		}
	}
	return Decision{Reason: Reason{Rule: "none", Text: "no rule applies"}, Next: v.Due, Trace: trace}
}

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

// Replace returns a copy of the book in which rule id has another check. It is how tests break a rule on purpose.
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

// Pass lets a custom rule say that it does not apply, and why.
func Pass(why string) Verdict { return pass(why) }

// Act begins actions from a custom rule.
func Act(text string, do ...Action) Verdict { return act(text, do...) }

// earliest returns the earlier of two times, where zero means never.
func earliest(a, b time.Time) time.Time {
	if a.IsZero() || (!b.IsZero() && b.Before(a)) {
		return b
	}
	return a
}
