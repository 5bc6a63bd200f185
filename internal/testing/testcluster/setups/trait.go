//go:build linux

package setups

import (
	"fmt"
	"slices"
)

// Trait is a small, named piece of a real set-up.
type Trait struct {
	Name  string
	About string

	Choice   string            // a set-up has at most one trait of each non-empty choice
	excludes map[string]string // traits or choices that it cannot be combined with, and why
	// masks says that other traits do less beside this one, or are set up by another program. Their
	// pairs need another set-up.
	masks bool
	needs func(Machine) error
	Apply func(*Setup)
}

// Traits lists all traits. They are applied in this order: one may build on those before it.
func Traits() []Trait {
	return slices.Concat(
		platformTraits(), topologyTraits(), layoutTraits(), accessTraits(), ModeTraits(),
		workloadTraits(), slotTraits(), archiveTraits(), originTraits(),
		hostTraits(), administrationTraits(), joinTraits(),
	)
}

// Conflict returns why two traits cannot be combined, or "" if they can.
func Conflict(a, b Trait) string {
	if a.Choice != "" && a.Choice == b.Choice {
		return "a set-up has one " + a.Choice
	}
	for _, pair := range [][2]Trait{{a, b}, {b, a}} {
		for _, key := range []string{pair[1].Name, pair[1].Choice} {
			if why := pair[0].excludes[key]; why != "" {
				return why
			}
		}
	}
	return ""
}

// Missing returns what the machine lacks for the trait, or nil.
func (t Trait) Missing(m Machine) error {
	if t.needs == nil {
		return nil
	}
	return t.needs(m)
}

// TraitsNamed finds traits, and returns them in the order of Traits.
func TraitsNamed(names []string) ([]Trait, error) {
	found := slices.DeleteFunc(Traits(), func(t Trait) bool { return !slices.Contains(names, t.Name) })
	for _, name := range names {
		if !slices.Contains(traitNames(found), name) {
			return nil, fmt.Errorf("there is no trait %q (hint: -list names them)", name)
		}
	}
	return found, nil
}

func traitNames(traits []Trait) []string {
	var names []string
	for _, t := range traits {
		names = append(names, t.Name)
	}
	return names
}

// checkPlayable refuses traits that cannot be combined, or cannot be played on this machine.
func checkPlayable(m Machine, traits []Trait) error {
	for i, t := range traits {
		if err := t.Missing(m); err != nil {
			return fmt.Errorf("trait %s: %w", t.Name, err)
		}
		for _, other := range traits[:i] {
			if why := Conflict(t, other); why != "" {
				return fmt.Errorf("%s and %s cannot be combined: %s", other.Name, t.Name, why)
			}
		}
	}
	return nil
}
