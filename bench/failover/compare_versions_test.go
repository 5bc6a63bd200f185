//go:build linux

package failover

import (
	"bytes"
	"strings"
	"testing"
)

// pairedResults builds the results of a trial from outages in seconds.
func pairedResults(before, now []float64) []result {
	var all []result
	for i := range before {
		all = append(all,
			result{Repetition: i + 1, Side: sideEarlier, Outage: before[i]},
			result{Repetition: i + 1, Outage: now[i]})
	}
	return all
}

func TestVersionComparisonDetectsSlowdown(t *testing.T) {
	steady := []float64{0.40, 0.41, 0.39, 0.42, 0.40, 0.38}
	scaled := func(by float64) []float64 {
		var all []float64
		for _, s := range steady {
			all = append(all, s*by)
		}
		return all
	}
	long := make([]float64, 20)
	for i := range long {
		long[i] = steady[i%len(steady)]
	}
	for name, c := range map[string]struct {
		before, now []float64
		remark      string
		slower      bool
	}{
		"the same":               {steady, steady, "", false},
		"faster":                 {steady, scaled(0.5), "", false},
		"within the allowance":   {steady, scaled(1.08), "", false},
		"slower":                 {steady, scaled(1.3), "SLOWER", true},
		"too few rounds to tell": {steady[:3], scaled(1.3)[:3], "within the noise", false},
		"one outlier": {
			[]float64{0.4, 0.4, 0.9, 0.9, 0.4}, []float64{0.9, 0.4, 0.9, 0.4, 0.9}, "within the noise", false,
		},
		"the load changes between rounds": {
			[]float64{0.4, 2, 0.5, 3, 1, 0.4}, []float64{0.6, 3, 0.8, 4.5, 1.5, 0.6}, "SLOWER", true,
		},
		"negligible outage": {
			[]float64{0.02, 0.02, 0.02, 0.02, 0.02, 0.02}, []float64{0.05, 0.05, 0.05, 0.05, 0.05, 0.05},
			"no outage", false,
		},
		"many rounds": {long, long, "", false},
	} {
		got := compareVersions(trial{title: name}, pairedResults(c.before, c.now))
		var out bytes.Buffer
		good := printComparisons(&out, []comparison{got})
		if good == c.slower || got.isSlower() != c.slower || !strings.HasPrefix(got.remark(), c.remark) {
			t.Errorf("%s: %+v\n%s", name, got, &out)
		}
	}
	failed := pairedResults(steady, scaled(2))
	for i := range failed {
		failed[i].Failed = "it did not heal"
	}
	c := compareVersions(trial{}, failed)
	if c.failedRounds != len(steady) || printComparisons(&bytes.Buffer{}, []comparison{c}) {
		t.Errorf("a comparison without a successful round passed: %+v", c)
	}
}
