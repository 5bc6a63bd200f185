//go:build linux

package dcs

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// Goals on etcd.
var (
	idleLeaderGoal, idleStandbyGoal = 12.0, 6.0
	busyMemberGoal                  = 14.0
	sentKBGoal                      = map[int]float64{3: 20, 7: 50, 15: 110}
)

// tolerance allows for one extra request at the edge of a window of a few minutes.
const tolerance = 1.05

func (r Result) hasGoals() bool { return r.Store == testcluster.EtcdStore && !r.Patroni }

// missedGoals lists the goals that a result misses. Only tanist on etcd has goals.
func missedGoals(r Result, all []Result) []string {
	var m []string
	over := func(what string, value, goal float64) {
		if value > goal*tolerance {
			m = append(m, fmt.Sprintf("%s %.3g > %.3g", what, value, goal))
		}
	}
	if !r.Steady {
		m = append(m, "another leader")
	}
	if !r.hasGoals() {
		return m
	}
	if !r.Writer {
		over("leader", r.Leader, idleLeaderGoal)
		over("standby", r.Standby, idleStandbyGoal)
		return m
	}
	over("requests per member", r.Member, busyMemberGoal)
	if goal, ok := sentKBGoal[r.Members]; ok {
		over("kB sent", r.Sent, goal)
	}
	for _, smaller := range all { // the first of a kind is the smallest
		if smaller.Store == r.Store && smaller.Writer {
			over("kB sent per member", r.Sent/float64(r.Members), smaller.Sent/float64(smaller.Members))
			break
		}
	}
	return m
}

func printResults(out io.Writer, all []Result) {
	tw := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(tw, "store\tmembers\tload\tleader req/min\tstandby req/min\tper member\t"+
		"kB sent/min\tkB received/min\tagent MB\tCPU s/min\tverdict")
	for _, r := range all {
		load, verdict := "idle", "PASS"
		if r.Writer {
			load = "writer"
		}
		if m := missedGoals(r, all); len(m) > 0 {
			verdict = "MISSED: " + strings.Join(m, ", ")
		} else if !r.hasGoals() {
			verdict = ""
		}
		fmt.Fprintf(tw, "%s\t%d\t%s\t%.1f\t%.1f\t%.1f\t%.1f\t%.1f\t%.1f\t%.3f\t%s\n",
			r.Store, r.Members, load, r.Leader, r.Standby, r.Member,
			r.Sent, r.Received, r.Resident, r.CPU, verdict)
	}
	_ = tw.Flush()
}

func printWakeups(out io.Writer, all []wakeup) {
	if len(all) == 0 {
		return
	}
	tw := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(tw, "\nstore\tchanges\tasked for to hint, p50 ms\tp99 ms\tmost ms\tthe change itself, p50 ms")
	for _, w := range all {
		fmt.Fprintf(tw, "%s\t%d\t%.2f\t%.2f\t%.2f\t%.2f\n", w.Store, w.Changes, w.P50, w.P99, w.Max, w.Write)
	}
	_ = tw.Flush()
}

func printFigures(out io.Writer, all []figure) {
	if len(all) == 0 {
		return
	}
	tw := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(tw, "\nstore\tfootprint\tvalue\tgoal\t")
	for _, f := range all {
		goal := ""
		if f.Goal > 0 {
			goal = fmt.Sprintf("%g %s", f.Goal, f.Unit)
			if f.Value > f.Goal {
				goal += " MISSED"
			}
		}
		fmt.Fprintf(tw, "%s\t%s\t%.5g %s\t%s\t%s\n", f.Store, f.Name, f.Value, f.Unit, goal, f.Detail)
	}
	_ = tw.Flush()
}
