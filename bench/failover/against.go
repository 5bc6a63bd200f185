//go:build linux

package failover

import (
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"text/tabwriter"
	"time"

	"github.com/tanist-ha/tanist/bench/internal/stats"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/writers"
)

const (
	// allowance is how much longer than before a median may be.
	allowance = 1.10
	// doubt is how often at most chance alone may give what is called slower.
	doubt = 0.05
	// shuffles bounds how many of the possible exchanges are looked at.
	shuffles = 20000
)

// pair is what one round of a trial says: the write outage with the programs of -against and with
// the present ones, one after the other.
type pair struct{ before, now time.Duration }

// contrast compares two versions in one trial.
type contrast struct {
	trial       trial
	rounds      []pair
	left        int // rounds in which one of the two failed
	before, now time.Duration
	ratio       float64 // of now to before
	chance      float64 // how often the same runs show as much, if it does not matter which version made them
}

// contrastOf pairs the results of a trial by their repetition.
func contrastOf(t trial, results []result) contrast {
	c := contrast{trial: t, chance: 1}
	halves := map[int]*[2]*result{}
	for i, r := range results {
		if r.Side != earlier && r.Side != present {
			continue
		}
		if halves[r.Repetition] == nil {
			halves[r.Repetition] = &[2]*result{}
		}
		side := 0
		if r.Side == present {
			side = 1
		}
		halves[r.Repetition][side] = &results[i]
	}
	for _, h := range halves {
		if h[0] == nil || h[1] == nil || h[0].Failed != "" || h[1].Failed != "" {
			c.left++
			continue
		}
		c.rounds = append(c.rounds, pair{stats.Duration(h[0].Outage), stats.Duration(h[1].Outage)})
	}
	if len(c.rounds) == 0 {
		return c
	}
	c.before, c.now = medians(c.rounds)
	c.ratio = float64(c.now) / float64(max(c.before, 1))
	c.chance = chance(c.rounds)
	return c
}

// medians of both sides.
func medians(rounds []pair) (before, now time.Duration) {
	a, b := make([]time.Duration, len(rounds)), make([]time.Duration, len(rounds))
	for i, r := range rounds {
		a[i], b[i] = r.before, r.now
	}
	return writers.Summarize(a).Median, writers.Summarize(b).Median
}

// chance adds up by which factors the outages of a round differ, and exchanges the two of a round:
// in every way, or in many ways at random. It says how often the sum is at least the one that was
// measured. What disturbed the machine met both runs of a round, so it cancels out.
func chance(rounds []pair) float64 {
	factors, measured := make([]float64, len(rounds)), 0.0
	for i, r := range rounds {
		factors[i] = math.Log(float64(max(r.now, 1)) / float64(max(r.before, 1)))
		measured += factors[i]
	}
	ways := shuffles
	var exchanged func(way int) uint64
	if len(rounds) < 14 {
		ways, exchanged = 1<<len(rounds), func(way int) uint64 { return uint64(way) }
	} else {
		random := rand.New(rand.NewPCG(1, 1))
		exchanged = func(int) uint64 { return random.Uint64() }
	}
	as := 0
	for way := range ways {
		sum, bits := 0.0, exchanged(way)
		for i, f := range factors {
			if bits>>(i%64)&1 == 1 {
				f = -f
			}
			sum += f
		}
		if sum >= measured-1e-9 {
			as++
		}
	}
	return float64(as) / float64(ways)
}

// slower reports whether clients wait longer than before, by more than the allowance and more than
// chance explains. Silences that are nothing are not compared.
func (c contrast) slower() bool {
	return c.now > writers.Noise && c.ratio > allowance && c.chance <= doubt
}

func (c contrast) remark() string {
	switch {
	case len(c.rounds) == 0:
		return "no round in which both ran"
	case c.slower():
		return fmt.Sprintf("SLOWER (by chance: %.1f %%)", 100*c.chance)
	case c.now <= writers.Noise:
		return "no outage"
	case c.ratio > allowance:
		return fmt.Sprintf("within the noise (by chance: %.0f %%)", 100*c.chance)
	}
	return ""
}

// printContrasts writes the table and reports whether no trial is slower.
func printContrasts(w io.Writer, all []contrast) (good bool) {
	good = true
	tw := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(tw, "case\trounds\tmedian outage before\tnow\tratio\t")
	for _, c := range all {
		good = good && !c.slower() && len(c.rounds) > 0
		fmt.Fprintf(tw, "%s\t%d\t%s\t%s\t%.2f\t%s\n", c.trial.title, len(c.rounds), show(c.before), show(c.now), c.ratio, c.remark())
	}
	_ = tw.Flush()
	for _, c := range all {
		if c.left > 0 {
			fmt.Fprintf(w, "%s: %d rounds are left out, in which a run failed\n", c.trial.title, c.left)
		}
	}
	return good
}
