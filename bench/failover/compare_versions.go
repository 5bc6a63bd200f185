//go:build linux

package failover

import (
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"text/tabwriter"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness/stats"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/writers"
)

const (
	// maxSlowdown is the largest acceptable ratio of the current median to the earlier one.
	maxSlowdown = 1.10
	// significanceLevel is the largest p-value at which a version counts as slower.
	significanceLevel = 0.05
	// maxPermutations bounds the number of permutations that the test tries.
	maxPermutations = 20000
)

// outagePair holds the write outages of one round, with the programs of -against and with the
// current ones.
type outagePair struct{ before, now time.Duration }

// comparison compares two versions in one trial.
type comparison struct {
	trial        trial
	rounds       []outagePair
	failedRounds int // rounds in which one of the two runs failed
	before, now  time.Duration
	ratio        float64 // of now to before
	pValue       float64 // probability of such a slowdown if the versions are equally fast
}

// compareVersions pairs the results of a trial by their repetition.
func compareVersions(t trial, results []result) comparison {
	c := comparison{trial: t, pValue: 1}
	halves := map[int]*[2]*result{}
	for i, r := range results {
		if r.Side != sideEarlier && r.Side != sideCurrent {
			continue
		}
		if halves[r.Repetition] == nil {
			halves[r.Repetition] = &[2]*result{}
		}
		side := 0
		if r.Side == sideCurrent {
			side = 1
		}
		halves[r.Repetition][side] = &results[i]
	}
	for _, h := range halves {
		if h[0] == nil || h[1] == nil || h[0].Failed != "" || h[1].Failed != "" {
			c.failedRounds++
			continue
		}
		c.rounds = append(c.rounds, outagePair{stats.Duration(h[0].Outage), stats.Duration(h[1].Outage)})
	}
	if len(c.rounds) == 0 {
		return c
	}
	c.before, c.now = medians(c.rounds)
	c.ratio = float64(c.now) / float64(max(c.before, 1))
	c.pValue = permutationPValue(c.rounds)
	return c
}

// medians returns the median outage of each version.
func medians(rounds []outagePair) (before, now time.Duration) {
	a, b := make([]time.Duration, len(rounds)), make([]time.Duration, len(rounds))
	for i, r := range rounds {
		a[i], b[i] = r.before, r.now
	}
	return writers.Summarize(a).Median, writers.Summarize(b).Median
}

// permutationPValue runs a paired permutation test on the sum of the log ratios of the outages. It
// swaps the two outages of each round, in every combination or in many random ones, and returns how
// often the sum is at least the measured one. Noise on the machine affects both runs of a round, so
// it cancels out.
func permutationPValue(rounds []outagePair) float64 {
	factors, measured := make([]float64, len(rounds)), 0.0
	for i, r := range rounds {
		factors[i] = math.Log(float64(max(r.now, 1)) / float64(max(r.before, 1)))
		measured += factors[i]
	}
	ways := maxPermutations
	var exchanged func(way int) uint64
	if len(rounds) < 14 {
		ways, exchanged = 1<<len(rounds), func(way int) uint64 { return uint64(way) }
	} else {
		random := rand.New(rand.NewPCG(1, 1))
		exchanged = func(int) uint64 { return random.Uint64() }
	}
	atLeastMeasured := 0
	for way := range ways {
		sum, bits := 0.0, exchanged(way)
		for i, f := range factors {
			if bits>>(i%64)&1 == 1 {
				f = -f
			}
			sum += f
		}
		if sum >= measured-1e-9 {
			atLeastMeasured++
		}
	}
	return float64(atLeastMeasured) / float64(ways)
}

// isSlower reports whether the outage grew by more than maxSlowdown, and significantly. Outages
// below the noise level are not compared.
func (c comparison) isSlower() bool {
	return c.now > writers.Noise && c.ratio > maxSlowdown && c.pValue <= significanceLevel
}

func (c comparison) remark() string {
	switch {
	case len(c.rounds) == 0:
		return "no round in which both ran"
	case c.isSlower():
		return fmt.Sprintf("SLOWER (by chance: %.1f %%)", 100*c.pValue)
	case c.now <= writers.Noise:
		return "no outage"
	case c.ratio > maxSlowdown:
		return fmt.Sprintf("within the noise (by chance: %.0f %%)", 100*c.pValue)
	}
	return ""
}

// printComparisons writes the table and reports whether no trial is slower.
func printComparisons(w io.Writer, all []comparison) (good bool) {
	good = true
	tw := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(tw, "case\trounds\tmedian outage before\tnow\tratio\t")
	for _, c := range all {
		good = good && !c.isSlower() && len(c.rounds) > 0
		fmt.Fprintf(tw, "%s\t%d\t%s\t%s\t%.2f\t%s\n",
			c.trial.title, len(c.rounds), formatSeconds(c.before), formatSeconds(c.now), c.ratio, c.remark())
	}
	_ = tw.Flush()
	for _, c := range all {
		if c.failedRounds > 0 {
			fmt.Fprintf(w, "%s: %d rounds are left out, in which a run failed\n", c.trial.title, c.failedRounds)
		}
	}
	return good
}
