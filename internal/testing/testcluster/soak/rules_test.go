//go:build linux

package soak

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/ha"
)

func TestEachRuleThatNoSeedFiresHasACellOrAReason(t *testing.T) {
	text, err := os.ReadFile("../../../../ha/hatest/testdata/unfired.txt")
	if err != nil {
		t.Fatal(err)
	}
	var unfired, listed []ha.RuleID
	for _, match := range regexp.MustCompile(`(?m)^(?:never|rare) +(\S+)`).FindAllStringSubmatch(string(text), -1) {
		unfired = append(unfired, ha.RuleID(match[1]))
	}
	for _, r := range rareRules() {
		if slices.Contains(listed, r.id) {
			t.Errorf("%s is listed twice", r.id)
		}
		listed = append(listed, r.id)
	}
	if missing := without(unfired, listed); len(missing) > 0 {
		t.Errorf("no seed fires %v: give each a cell or a reason in rules.go", missing)
	}
	if stale := without(listed, unfired); len(stale) > 0 {
		t.Errorf("rules.go has %v, which are not in unfired.txt", stale)
	}
}

func TestSummaryNamesTheRulesThatFireNowhere(t *testing.T) {
	var out strings.Builder
	printRules(&out, []Round{{Rules: []ha.RuleID{"pulse.slots", "leader.idle"}}, {Rules: []ha.RuleID{"gone.since"}}})
	for text, want := range map[string]bool{
		"its cell is rule/follow.slots": true, "have no watchdog": true, "pulse.slots": false, "vacant.acquire": false,
	} {
		if strings.Contains(out.String(), text) != want || !strings.HasPrefix(out.String(), "2 of ") {
			t.Errorf("want %q: %t, in:\n%s", text, want, &out)
		}
	}
}
