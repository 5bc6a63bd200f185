//go:build linux

package failover

import (
	"fmt"
	"io"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness/stats"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/writers"
)

// verdict summarizes all repetitions of a trial.
type verdict struct {
	trial       trial
	outage      writers.Summary
	lost        int
	twoServers  time.Duration
	falseHealth writers.Summary
	n           int
	missed      []string // speed goals
	violations  []string // safety goals
	remarks     []string
}

// evaluate compares the results of the current programs with the goals.
func evaluate(t trial, all []result) verdict {
	results := resultsOfSide(all, sideCurrent)
	v := verdict{trial: t, n: len(results)}
	var outages, falseHealth, returns, inside []time.Duration
	for _, r := range results {
		outages = append(outages, stats.Duration(r.Outage))
		falseHealth = append(falseHealth, stats.Duration(r.FalseHealth))
		v.lost += r.Lost
		v.twoServers += stats.Duration(r.Two)
		if r.Return != nil {
			returns = append(returns, stats.Duration(*r.Return))
		}
		if r.LastInside != nil {
			inside = append(inside, stats.Duration(*r.LastInside))
		}
		if r.Failed != "" {
			v.violations = append(v.violations, fmt.Sprintf("repetition %d: %s", r.Repetition, r.Failed))
		}
	}
	v.addLastCommitRemark(results)
	v.outage, v.falseHealth = writers.Summarize(outages), writers.Summarize(falseHealth)
	v.checkSpeedGoals(t, results, returns)
	if y := summarizeSide(all, sideCurrent); t.goals.baselineRatio > 0 && y.baselineRatio > t.goals.baselineRatio {
		v.missed = append(v.missed,
			fmt.Sprintf("%.2f times the outage of PostgreSQL alone, goal %.1f",
				y.baselineRatio, t.goals.baselineRatio))
	}
	v.checkSafetyGoals(t, results)
	if len(inside) > 0 {
		s := writers.Summarize(inside)
		v.remarks = append(v.remarks,
			fmt.Sprintf("last commit on the host that was cut off: %s after the cut (max %s)",
				formatSeconds(s.Median), formatSeconds(s.Max)))
	}
	return v
}

func (v *verdict) checkSpeedGoals(t trial, results []result, returns []time.Duration) {
	if g := t.goals.median; g > 0 && v.outage.Median > g {
		v.missed = append(v.missed,
			fmt.Sprintf("median outage %s, goal %s", formatSeconds(v.outage.Median), formatSeconds(g)))
	}
	if g := t.goals.maxOutage; g > 0 {
		if v.outage.Max > g {
			v.missed = append(v.missed,
				fmt.Sprintf("an outage of %s, goal: at most %s", formatSeconds(v.outage.Max), formatSeconds(g)))
		}
		for _, r := range results {
			if r.ProxyOutage != nil && stats.Duration(*r.ProxyOutage) > g {
				v.missed = append(v.missed, fmt.Sprintf("an outage of %s through HAProxy, goal: at most %s",
					formatSeconds(stats.Duration(*r.ProxyOutage)), formatSeconds(g)))
			}
		}
		v.addProxyRemark(results)
	}
	if g := t.goals.maxResumeTime; g > 0 {
		s := writers.Summarize(returns)
		v.remarks = append(v.remarks,
			fmt.Sprintf("back %s after the end of the fault (max %s)", formatSeconds(s.Median), formatSeconds(s.Max)))
		if s.Max > g {
			v.missed = append(v.missed,
				fmt.Sprintf("back %s after the end of the fault, goal %s", formatSeconds(s.Max), formatSeconds(g)))
		}
		if len(returns) < len(results) {
			v.missed = append(v.missed, "no commit after the end of the fault")
		}
	}
}

func (v *verdict) addProxyRemark(results []result) {
	var all []time.Duration
	for _, r := range results {
		if r.ProxyOutage != nil {
			all = append(all, stats.Duration(*r.ProxyOutage))
		}
	}
	if len(all) > 0 {
		s := writers.Summarize(all)
		v.remarks = append(v.remarks,
			fmt.Sprintf("longest silence through HAProxy: %s (max %s)",
				formatSeconds(s.Median), formatSeconds(s.Max)))
	}
}

// addLastCommitRemark notes how long the server kept committing after its agent was gone.
func (v *verdict) addLastCommitRemark(results []result) {
	var all []time.Duration
	for _, r := range results {
		if r.LastOld != nil {
			all = append(all, stats.Duration(*r.LastOld))
		}
	}
	if len(all) > 0 {
		s := writers.Summarize(all)
		v.remarks = append(v.remarks,
			fmt.Sprintf("last commit on the server whose agent had gone: %s after that (max %s)",
				formatSeconds(s.Median), formatSeconds(s.Max)))
	}
}

func (v *verdict) checkSafetyGoals(t trial, results []result) {
	if t.goals.lossless && v.lost > 0 {
		v.violations = append(v.violations, fmt.Sprintf("%d acknowledged rows lost", v.lost))
	}
	if v.twoServers > 0 {
		v.violations = append(v.violations, fmt.Sprintf("two servers acknowledged for %s", formatSeconds(v.twoServers)))
	}
	if !t.goals.fenced {
		return
	}
	for _, r := range results {
		if r.LastBefore != nil && *r.LastBefore > 30 {
			v.violations = append(v.violations,
				fmt.Sprintf("a commit %.2f s after the store went away: the authority had ended", *r.LastBefore))
		}
	}
}

// printVerdicts writes the table and every missed goal, and reports whether the safety goals are
// met.
func printVerdicts(w io.Writer, verdicts []verdict) (safe bool) {
	tw := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(tw,
		"case\tn\twrite outage: median\tmin\tmax\tlost\ttwo servers\t/primary 200 in vain (max)\tgoal\t")
	safe = true
	for _, v := range verdicts {
		mark := ""
		if len(v.missed) > 0 {
			mark = "MISSED"
		}
		if len(v.violations) > 0 {
			mark, safe = "UNSAFE", false
		}
		fmt.Fprintf(tw, "%s\t%d\t%s\t%s\t%s\t%d\t%s\t%s\t%s\t%s\n",
			v.trial.title, v.n,
			formatSeconds(v.outage.Median), formatSeconds(v.outage.Min), formatSeconds(v.outage.Max),
			v.lost, formatSeconds(v.twoServers), formatSeconds(v.falseHealth.Max),
			v.trial.goals.text(), mark)
	}
	_ = tw.Flush()
	for _, v := range verdicts {
		lines := slices.Concat(
			prefixed("SAFETY GOAL MISSED: ", v.violations), prefixed("MISSED: ", v.missed), v.remarks)
		for _, line := range lines {
			fmt.Fprintf(w, "%s: %s\n", v.trial.title, line)
		}
	}
	return safe
}

func (g goals) text() string {
	switch {
	case g.baselineRatio > 0:
		return fmt.Sprintf("%.1f x PostgreSQL alone", g.baselineRatio)
	case g.median > 0:
		return formatSeconds(g.median)
	case g.maxOutage > noOutage:
		return "at most " + formatSeconds(g.maxOutage)
	case g.maxOutage > 0:
		return "none"
	case g.maxResumeTime > 0:
		return formatSeconds(g.maxResumeTime) + " after its return"
	}
	return ""
}

func prefixed(prefix string, lines []string) []string {
	var out []string
	for _, l := range lines {
		out = append(out, prefix+l)
	}
	return out
}

func formatSeconds(d time.Duration) string {
	if d < 10*time.Second {
		return fmt.Sprintf("%.3f s", d.Seconds())
	}
	return fmt.Sprintf("%.1f s", d.Seconds())
}
