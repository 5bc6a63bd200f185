package hatest

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/ha"
)

// coverageSeeds is the size of the run that testdata/unfired.txt describes: one part of each
// profile, and the rest of Combined.
const coverageSeeds = 2000

// TestUnfiredRules checks that testdata/unfired.txt is accurate. The short form checks only its
// names.
func TestUnfiredRules(t *testing.T) {
	listed := readUnfired(t)
	if seedCount() < coverageSeeds {
		return
	}
	rules := playProfile(t, Combined, 1, coverageSeeds-partSize*uint64(len(profiles)-1)).Rules
	for _, p := range profiles {
		if p != Combined {
			rules.add(playProfile(t, p, 1, partSize).Rules)
		}
	}
	for _, id := range ha.StandardRules().IDs() {
		switch n := rules[id]; {
		case n == 0 && listed[id] == "":
			t.Errorf("%s never fires: let it fire, or give the reason in testdata/unfired.txt", id)
		case n > 0 && listed[id] == "never":
			t.Errorf("%s has fired %d times, and testdata/unfired.txt says never", id, n)
		}
	}
}

// readUnfired returns "never" or "rare" for each rule of the list.
func readUnfired(t *testing.T) map[ha.RuleID]string {
	t.Helper()
	data, err := os.ReadFile("testdata/unfired.txt")
	if err != nil {
		t.Fatal(err)
	}
	listed, ids := map[ha.RuleID]string{}, ha.StandardRules().IDs()
	for line := range strings.Lines(string(data)) {
		f := strings.Fields(line)
		switch {
		case len(f) == 0 || f[0] == "#":
		case len(f) < 3 || f[0] != "never" && f[0] != "rare" || !slices.Contains(ids, ha.RuleID(f[1])):
			t.Errorf("testdata/unfired.txt: %q: want never or rare, a rule, and the reason", line)
		default:
			listed[ha.RuleID(f[1])] = f[0]
		}
	}
	return listed
}
