package ha

import (
	"errors"
	"fmt"
	"slices"
)

// Place is where a custom rule stands in a rulebook.
type Place struct {
	id    RuleID
	after bool
}

// Before is the place in front of the rule id: it is asked only if the new one passes.
func Before(id RuleID) Place { return Place{id: id} }

// After is the place behind the rule id.
func After(id RuleID) Place { return Place{id: id, after: true} }

// Insert returns a copy of the book with custom rules, in the section of the rule that at names.
// [Rules] lists those that there are.
//
//	book, err := ha.StandardRules().Insert(ha.Before("vacant.acquire"), ha.Rule{ID: "own.region", Check: preferSeoul})
//
// A check answers with [Pass], [Wait] or [Act], from nothing but its arguments: no clock, no
// network, and it changes nothing. It is called at each event, and when a time has come that a rule
// has named. All members of a cluster should have the same rules. Package hatest plays them in
// simulated time.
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
