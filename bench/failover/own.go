//go:build linux

package failover

import (
	"fmt"
	"io"
	"text/tabwriter"
	"time"

	"github.com/tanist-ha/tanist/bench/internal/stats"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/writers"
)

// yardstick is what one side needs in a trial.
type yardstick struct {
	outage time.Duration // the median
	// as many times as long as PostgreSQL alone: the median over rounds; 0: it was not measured in
	// the same rounds
	times  float64
	rounds int
	lost   int
}

// yardstickOf summarizes a side's results, each compared with that of PostgreSQL alone in the same
// round: what slows the machine down for a while meets both.
func yardstickOf(results []result, who side) yardstick {
	own := map[int]time.Duration{}
	for _, r := range of(results, alone) {
		if r.Failed == "" {
			own[r.Repetition] = stats.Duration(r.Outage)
		}
	}
	var y yardstick
	var outages []time.Duration
	var times []float64
	for _, r := range of(results, who) {
		if r.Failed != "" {
			continue
		}
		y.lost += r.Lost
		outages = append(outages, stats.Duration(r.Outage))
		if o := own[r.Repetition]; o > 0 {
			times = append(times, float64(stats.Duration(r.Outage))/float64(o))
		}
	}
	y.outage, y.rounds = writers.Summarize(outages).Median, len(outages)
	y.times = stats.Median(times)
	return y
}

// columns of the table: the outage, and how many times as long it is as that of PostgreSQL alone.
func (y yardstick) columns() string {
	switch {
	case y.rounds == 0:
		return "\t"
	case y.times == 0:
		return show(y.outage) + "\t"
	}
	return fmt.Sprintf("%s\t%.2f", show(y.outage), y.times)
}

// printOwn compares the outages with those of PostgreSQL without an agent, and with Patroni's,
// where these were measured.
func printOwn(w io.Writer, chosen []trial, results map[string][]result) {
	tw := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(tw, "case\trounds\tPostgreSQL alone\ttanist\tratio\tPatroni\tratio\tPatroni lost\t")
	beside := false
	for _, t := range chosen {
		own, ours, others := yardstickOf(results[t.name], alone), yardstickOf(results[t.name], present), yardstickOf(results[t.name], patroni)
		if own.rounds+others.rounds == 0 {
			continue
		}
		beside = true
		fmt.Fprintf(tw, "%s\t%d\t%s\t%s\t%s\t", t.title, ours.rounds, show(own.outage), ours.columns(), others.columns())
		if others.rounds > 0 {
			fmt.Fprint(tw, others.lost)
		}
		fmt.Fprintln(tw, "\t")
	}
	if beside {
		fmt.Fprintln(w)
		_ = tw.Flush()
	}
}
