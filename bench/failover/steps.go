//go:build linux

package failover

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness/stats"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/writers"
)

// The steps of an outage show where its time goes. They come from the logs of the old and the new
// primary's hosts: each rule that an agent logs, and the messages below.

// milestones are parts of log messages, of the server or of the agent.
var milestones = []string{
	"received fast shutdown request", "checkpoint starting: shutdown", "database system is shut down",
	"postmaster exited", "Lock owner: None", "received promote request", "archive recovery complete",
	"started postmaster", "listening on IPv4", "redo done", "ready to accept connections",
	"is now a synchronous standby",
}

// steps are the seconds from the last commit before an outage to the first log line of each step.
type steps map[string]float64

// firstCommit is the step that ends an outage.
const firstCommit = "first commit"

// readSteps finds the steps of the longest outage before end.
func (s *scenario) readSteps(end time.Duration) (steps, error) {
	var from, to time.Time
	began := time.Now().Add(-s.w.Since())
	for _, gap := range writers.Outages(s.w.Acks, s.faultAt, end, 0) {
		if gap.Length() > to.Sub(from) {
			from, to = began.Add(gap.From), began.Add(gap.From+gap.Length())
		}
	}
	oldPrimary, newPrimary := s.target, s.leader
	found := steps{firstCommit: to.Sub(from).Seconds()}
	hosts := map[*testcluster.Node]string{oldPrimary: "old primary: ", newPrimary: "new primary: "}
	if oldPrimary == newPrimary {
		hosts[oldPrimary] = ""
	}
	for n, host := range hosts {
		for _, file := range []string{n.LogFile, n.DataDir + ".log", filepath.Join(n.Dir, "server.log")} {
			log, err := os.ReadFile(file)
			if err != nil && !errors.Is(err, fs.ErrNotExist) { // which logs exist depends on the side
				return nil, err
			}
			found.add(host, string(log), from, to)
		}
	}
	return found, nil
}

// add adds the steps of one log.
func (s steps) add(host, log string, from, to time.Time) {
	const layout = "2006-01-02 15:04:05.000" // it also matches the agent's comma
	for line := range strings.Lines(log) {
		at, err := time.ParseInLocation(layout, line[:min(len(line), len(layout))], time.Local)
		if err != nil || at.Before(from.Truncate(time.Millisecond)) || at.After(to) {
			continue
		}
		var name string
		if _, rule, ok := strings.Cut(line, " rule="); ok {
			rule, _, _ = strings.Cut(strings.TrimSpace(rule), " ")
			name = "rule " + rule
		} else if i := slices.IndexFunc(milestones, func(m string) bool { return strings.Contains(line, m) }); i >= 0 {
			name = milestones[i]
		}
		if _, seen := s[host+name]; name != "" && !seen {
			s[host+name] = max(at.Sub(from), 0).Seconds()
		}
	}
}

// medianSteps returns the median time of each step that more than half of the results have.
func medianSteps(results []result) steps {
	times := map[string][]float64{}
	for _, r := range results {
		for name, at := range r.Steps {
			times[name] = append(times[name], at)
		}
	}
	medians := steps{}
	for name, all := range times {
		if 2*len(all) > len(results) {
			medians[name] = stats.Median(all)
		}
	}
	return medians
}

// printSteps prints the steps of each case that has a baseline, beside those of another side.
func printSteps(w io.Writer, chosen []trial, results map[string][]result, other side, heading string) {
	for _, t := range chosen {
		ours := medianSteps(resultsOfSide(results[t.name], sideCurrent))
		own := medianSteps(resultsOfSide(results[t.name], other))
		if len(ours) == 0 {
			continue
		}
		all := maps.Clone(own)
		maps.Copy(all, ours)
		names := slices.Sorted(maps.Keys(all))
		slices.SortStableFunc(names, func(a, b string) int { return cmp.Compare(all[a], all[b]) })
		tw := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
		fmt.Fprintf(tw, "\n%s: median ms after the last commit\ttanist\t%s\n", t.title, heading)
		for _, name := range names {
			fmt.Fprintf(tw, "%s\t%s\t%s\n", name, ours.millis(name), own.millis(name))
		}
		_ = tw.Flush()
	}
}

func (s steps) millis(name string) string {
	if at, ok := s[name]; ok {
		return fmt.Sprintf("%.0f", at*1000)
	}
	return ""
}
