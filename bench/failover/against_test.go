//go:build linux

package failover

import (
	"bytes"
	"strings"
	"testing"
)

// rounds makes the results of a trial, in seconds.
func rounds(before, now []float64) []result {
	var all []result
	for i := range before {
		all = append(all, result{Repetition: i + 1, Side: earlier, Outage: before[i]}, result{Repetition: i + 1, Outage: now[i]})
	}
	return all
}

func TestContrast(t *testing.T) {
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
		"the same":                        {steady, steady, "", false},
		"faster":                          {steady, scaled(0.5), "", false},
		"within the allowance":            {steady, scaled(1.08), "", false},
		"slower":                          {steady, scaled(1.3), "SLOWER", true},
		"too few rounds to tell":          {steady[:3], scaled(1.3)[:3], "within the noise", false},
		"one outlier":                     {[]float64{0.4, 0.4, 0.9, 0.9, 0.4}, []float64{0.9, 0.4, 0.9, 0.4, 0.9}, "within the noise", false},
		"the load changes between rounds": {[]float64{0.4, 2, 0.5, 3, 1, 0.4}, []float64{0.6, 3, 0.8, 4.5, 1.5, 0.6}, "SLOWER", true},
		"no outage to speak of":           {[]float64{0.02, 0.02, 0.02, 0.02, 0.02, 0.02}, []float64{0.05, 0.05, 0.05, 0.05, 0.05, 0.05}, "no outage", false},
		"many rounds":                     {long, long, "", false},
	} {
		got := contrastOf(trial{title: name}, rounds(c.before, c.now))
		var out bytes.Buffer
		if good := printContrasts(&out, []contrast{got}); good == c.slower || got.slower() != c.slower || !strings.HasPrefix(got.remark(), c.remark) {
			t.Errorf("%s: %+v\n%s", name, got, &out)
		}
	}
	failed := rounds(steady, scaled(2))
	for i := range failed {
		failed[i].Failed = "it did not heal"
	}
	if c := contrastOf(trial{}, failed); c.left != len(steady) || printContrasts(&bytes.Buffer{}, []contrast{c}) {
		t.Errorf("nothing was measured, and that is fine: %+v", c)
	}
}
