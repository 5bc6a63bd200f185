//go:build linux

package divergences

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"text/tabwriter"

	"github.com/tanist-ha/tanist/internal/testing/harness/stats"
)

// cost is what one method of restoring the standby took. Bytes is 0 if it failed or was not tried.
type cost struct {
	Bytes   int64
	Seconds float64
	Failure string `json:",omitempty"`
}

func (c cost) megabytes() float64 { return float64(c.Bytes) / (1 << 20) }
func (c cost) seconds() float64   { return c.Seconds }

func (c cost) String() string {
	if c.Bytes == 0 {
		return "-"
	}
	return fmt.Sprintf("%.0f MB in %.1f s", c.megabytes(), c.Seconds)
}

// result is the outcome of a round.
type result struct {
	plan
	Agent, Rewind, Backup cost
	Cloned                bool `json:",omitempty"` // the old leader needed a new base backup
	// LeadsAgain means that the old leader was elected before it rejoined, so nothing is compared.
	LeadsAgain bool   `json:",omitempty"`
	Problem    string `json:",omitempty"`
}

func (r result) String() string {
	if r.Problem != "" {
		return fmt.Sprintf("%v: FAILED: %s", r.plan, r.Problem)
	}
	return fmt.Sprintf("%v: %v (cloned: %v); pg_rewind %v; pg_basebackup %v",
		r.plan, r.Agent, r.Cloned, r.Rewind, r.Backup)
}

// reportGroups are the rows of the table.
var reportGroups = []struct {
	name string
	has  func(result) bool
}{
	{causeCrash, func(r result) bool { return r.KillAfter == 0 && r.Recycled == "" && r.Cause == causeCrash }},
	{causeNetworkCut, func(r result) bool {
		return r.KillAfter == 0 && r.Recycled == "" && r.Cause == causeNetworkCut
	}},
	{"WAL recycled, archive", func(r result) bool { return r.KillAfter == 0 && r.Recycled != "" && r.Archive }},
	{"WAL recycled, no archive", func(r result) bool { return r.KillAfter == 0 && r.Recycled != "" && !r.Archive }},
	{"source killed", func(r result) bool { return r.KillAfter > 0 }},
	{"all", func(result) bool { return true }},
}

// report prints medians, and returns an error if a round has failed.
func report(out io.Writer, results []result) error {
	good := func(r result) bool { return r.Problem == "" }
	t := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t,
		"\n\trounds\tstream\tcloned\tpg_rewind alone fails\tMB\t/pg_rewind\t/pg_basebackup\tseconds\t/pg_rewind\t/pg_basebackup")
	for _, g := range reportGroups {
		all := filterResults(results, g.has)
		rs := filterResults(all, good)
		cloned := filterResults(rs, func(r result) bool { return r.Cloned })
		rewindFailed := filterResults(rs, func(r result) bool { return r.Rewind.Failure != "" })
		fmt.Fprintf(t, "%s\t%d\t%d\t%d\t%d\t%s\t%s\n", g.name, len(all), len(rs), len(cloned), len(rewindFailed),
			medianColumns(rs, cost.megabytes), medianColumns(rs, cost.seconds))
	}
	errs := []error{t.Flush()}
	for _, r := range results {
		if !good(r) {
			errs = append(errs, errors.New(r.String()))
		}
	}
	return errors.Join(errs...)
}

func filterResults(results []result, keep func(result) bool) []result {
	return slices.DeleteFunc(slices.Clone(results), func(r result) bool { return !keep(r) })
}

// medianColumns formats the median of a quantity, and the medians of its ratios to pg_rewind and
// pg_basebackup in the same round.
func medianColumns(results []result, of func(cost) float64) string {
	var own, toRewind, toBackup []float64
	for _, r := range results {
		own = append(own, of(r.Agent))
		if r.Rewind.Bytes > 0 {
			toRewind = append(toRewind, of(r.Agent)/of(r.Rewind))
		}
		if r.Backup.Bytes > 0 {
			toBackup = append(toBackup, of(r.Agent)/of(r.Backup))
		}
	}
	return formatMedian(own) + "\t" + formatMedian(toRewind) + "\t" + formatMedian(toBackup)
}

func formatMedian(values []float64) string {
	if len(values) == 0 {
		return "-"
	}
	return fmt.Sprintf("%.2f", stats.Median(values))
}
