//go:build linux

package failover

import (
	"fmt"
	"io"
	"text/tabwriter"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness/stats"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/writers"
)

// sideSummary summarizes the results of one side in a trial.
type sideSummary struct {
	outage time.Duration // the median
	// baselineRatio is the median ratio of the outage to that of PostgreSQL without agents. It is 0
	// if no round measured both.
	baselineRatio float64
	rounds        int
	lost          int
}

// summarizeSide compares each result of a side with the baseline of the same round, so a temporary
// slowdown of the machine affects both.
func summarizeSide(results []result, who side) sideSummary {
	own := map[int]time.Duration{}
	for _, r := range resultsOfSide(results, sideBaseline) {
		if r.Failed == "" {
			own[r.Repetition] = stats.Duration(r.Outage)
		}
	}
	var y sideSummary
	var outages []time.Duration
	var times []float64
	for _, r := range resultsOfSide(results, who) {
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
	y.baselineRatio = stats.Median(times)
	return y
}

// columns formats the outage and its ratio to the baseline.
func (y sideSummary) columns() string {
	switch {
	case y.rounds == 0:
		return "\t"
	case y.baselineRatio == 0:
		return formatSeconds(y.outage) + "\t"
	}
	return fmt.Sprintf("%s\t%.2f", formatSeconds(y.outage), y.baselineRatio)
}

// printBaselineTable compares the outages with those of PostgreSQL without an agent, and with
// Patroni's, where these were measured.
func printBaselineTable(w io.Writer, chosen []trial, results map[string][]result) {
	tw := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(tw, "case\trounds\tPostgreSQL alone\ttanist\tratio\tPatroni\tratio\tPatroni lost\t")
	hasRows := false
	for _, t := range chosen {
		own := summarizeSide(results[t.name], sideBaseline)
		ours := summarizeSide(results[t.name], sideCurrent)
		others := summarizeSide(results[t.name], sidePatroni)
		if own.rounds+others.rounds == 0 {
			continue
		}
		hasRows = true
		fmt.Fprintf(tw, "%s\t%d\t%s\t%s\t%s\t",
			t.title, ours.rounds, formatSeconds(own.outage), ours.columns(), others.columns())
		if others.rounds > 0 {
			fmt.Fprint(tw, others.lost)
		}
		fmt.Fprintln(tw, "\t")
	}
	if hasRows {
		fmt.Fprintln(w)
		_ = tw.Flush()
	}
}
