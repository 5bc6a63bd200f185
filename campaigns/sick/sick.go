//go:build linux

// Package sick makes servers of a cluster unhealthy without stopping them. It prints how each
// problem is reported, after how long, and what the agents do about it.
//
//	make sick
//	go run ./campaigns sick [-only disk-full,server-hangs] [-pg-bin DIR] [-logs DIR]
//
// It runs real processes on their own file systems, so it needs root. The exit code is 1 if a
// problem was not reported, if the agents reacted differently than expected, or if the cluster did
// not recover after the problem ended.
package sick

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/harness/cli"
)

// Run runs the campaign with the given command-line arguments.
func Run(ctx context.Context, args []string, out, errOut io.Writer) error {
	flags := cli.NewFlagSet("sick", errOut)
	only := flags.String("only", "", "comma separated names of the states to play (default: all)")
	logs := flags.String("logs", filepath.Join("out", "sick"), "folder for the agents' logs if something went wrong")
	var pgBin string
	harness.PGBinVar(flags, &pgBin)
	if err := cli.Parse(flags, args); err != nil {
		return err
	}
	chosen := healthProblems
	if *only != "" {
		names := strings.Split(*only, ",")
		chosen = slices.DeleteFunc(slices.Clone(healthProblems), func(s healthProblem) bool {
			return !slices.Contains(names, s.name)
		})
		if len(chosen) != len(names) {
			return fmt.Errorf("-only %s names states that there are not", *only)
		}
	}
	env, err := harness.Prepare(ctx, pgBin)
	if err != nil {
		return err
	}
	defer env.Close()
	w, err := startCluster(ctx, env)
	if err != nil {
		return err
	}
	rows, good := w.runProblems(ctx, chosen, out)
	printTable(out, rows)
	if !good {
		return cli.WithCode(1, errors.Join(w.c.SaveLogs(*logs), w.c.Close()))
	}
	return w.c.Close()
}

// result is the outcome of one problem.
type result struct {
	problem                     healthProblem
	reportedAfter, reactedAfter time.Duration
	message                     string // from the member key, as tanistctl list prints it
	failure                     string
}

func (w *cluster) runProblems(ctx context.Context, chosen []healthProblem, out io.Writer) (rows []result, good bool) {
	good = true
	for _, s := range chosen {
		r := w.runProblem(ctx, s)
		rows = append(rows, r)
		fmt.Fprintf(out, "%s: seen after %.1f s, %s after %.1f s%s\n",
			s.name, r.reportedAfter.Seconds(), s.reaction, r.reactedAfter.Seconds(), r.failure)
		if r.failure != "" {
			good = false
			break // later results would be meaningless
		}
	}
	return rows, good
}

func printTable(out io.Writer, rows []result) {
	t := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "\nstate\tof the\tseen after\tas\tdone\tafter")
	for _, r := range rows {
		settled := "-"
		if r.problem.await != nil {
			settled = fmt.Sprintf("%.1f s", r.reactedAfter.Seconds())
		}
		fmt.Fprintf(t, "%s\t%s\t%.1f s\t%s\t%s\t%s\n",
			r.problem.description, r.problem.role, r.reportedAfter.Seconds(), r.message, r.problem.reaction, settled)
	}
	t.Flush()
}
