package operate

import (
	"slices"
	"strings"
	"testing"
)

// A rule that fails its test must go again, even if other commands have changed the list since.
func TestRevertKeepsOtherChanges(t *testing.T) {
	rules := func(names string) (all []string) {
		for name := range strings.FieldsSeq(names) {
			all = append(all, "local "+name+" all peer")
		}
		return all
	}
	for name, c := range map[string]struct{ old, now, want string }{
		"added":                 {"a b", "c x a b", "c a b"},
		"moved":                 {"a x b", "c a b x", "c a x b"},
		"removed":               {"a x b", "c a b", "c a x b"},
		"removed with the next": {"a x b d", "a d", "a x d"},
		"removed from the end":  {"a x", "c a", "c a x"},
	} {
		now, err := withRules([]byte(`{}`), rules(c.now))
		if err == nil {
			now, err = revertRule(now, rules(c.old), rules("x")[0])
		}
		if got := leaderRules(now); err != nil || !slices.Equal(got, rules(c.want)) {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
}
