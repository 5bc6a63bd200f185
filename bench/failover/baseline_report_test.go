//go:build linux

package failover

import (
	"bytes"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/harness/stats"
)

// The load changes between rounds, so ratios are taken within each.
func TestBaselineRatioIsTakenPerRound(t *testing.T) {
	var all []result
	for i, own := range []float64{0.1, 0.5, 0.1, 2, 0.1} {
		all = append(all,
			result{Repetition: i + 1, Side: sideBaseline, Outage: own},
			result{Repetition: i + 1, Outage: 1.4 * own},
			result{Repetition: i + 1, Side: sidePatroni, Outage: 20 * own, Lost: 1})
	}
	all = append(all,
		result{Repetition: 6, Side: sideBaseline, Outage: 0.1},
		result{Repetition: 6, Outage: 9, Failed: "it did not heal"})
	y := summarizeSide(all, sideCurrent)
	if y.rounds != 5 || y.outage != stats.Duration(0.14) || y.baselineRatio < 1.39 || y.baselineRatio > 1.41 {
		t.Errorf("%+v", y)
	}
	tr := trial{name: "switchover", title: "planned switchover", goals: goals{baselineRatio: 1.5}}
	if v := evaluate(tr, all); len(v.missed) != 0 {
		t.Errorf("missed: %q", v.missed)
	}
	tr.goals.baselineRatio = 1.3
	if v := evaluate(tr, all); len(v.missed) != 1 || !strings.Contains(v.missed[0], "1.40 times") {
		t.Errorf("missed: %q", v.missed)
	}
	var out bytes.Buffer
	printBaselineTable(&out, []trial{tr}, map[string][]result{tr.name: all})
	for _, want := range []string{"0.100 s", "0.140 s  1.40", "2.000 s  20.00", "5 "} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is missing in\n%s", want, &out)
		}
	}
	out.Reset()
	printBaselineTable(&out, []trial{tr}, map[string][]result{tr.name: resultsOfSide(all, sideCurrent)})
	if out.Len() != 0 {
		t.Errorf("a table was printed without anything to compare with:\n%s", &out)
	}
}
