//go:build linux

// Package sick makes servers of a cluster unhealthy without stopping them. It prints how each problem is reported, after how long, and what the agents do about it.
//
//	make sick
//	go run ./bench sick [-only disk-full,server-hangs] [-pg-bin DIR] [-logs DIR]
//
// Real processes on file systems of their own: it needs root. The exit code is 1 if a state was not
// seen, if something else was done than expected, or if the cluster was not well a while after the
// state was over.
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

	"github.com/tanist-ha/tanist/bench/internal/cli"
	"github.com/tanist-ha/tanist/bench/internal/harness"
)

// Run runs the benchmark with the given command-line arguments.
func Run(ctx context.Context, args []string, out, errOut io.Writer) error {
	flags := cli.NewFlagSet("sick", errOut)
	only := flags.String("only", "", "comma separated names of the states to play (default: all)")
	logs := flags.String("logs", filepath.Join("out", "sick"), "folder for the agents' logs if something went wrong")
	var pgBin string
	harness.PGBinVar(flags, &pgBin)
	if err := cli.Parse(flags, args); err != nil {
		return err
	}
	chosen := states
	if *only != "" {
		names := strings.Split(*only, ",")
		chosen = slices.DeleteFunc(slices.Clone(states), func(s state) bool { return !slices.Contains(names, s.name) })
		if len(chosen) != len(names) {
			return fmt.Errorf("-only %s names states that there are not", *only)
		}
	}
	env, err := harness.Prepare(ctx, pgBin)
	if err != nil {
		return err
	}
	defer env.Close()
	w, err := open(ctx, env)
	if err != nil {
		return err
	}
	rows, good := w.play(ctx, chosen, out)
	printTable(out, rows)
	if !good {
		return cli.WithCode(1, errors.Join(harness.SaveLogs(w.c, *logs), w.c.Close()))
	}
	return w.c.Close()
}

// row is what came of one state.
type row struct {
	state         state
	seen, settled time.Duration
	told          string // by the member key, as tanistctl list prints it
	problem       string
}

func (w *ward) play(ctx context.Context, chosen []state, out io.Writer) (rows []row, good bool) {
	good = true
	for _, s := range chosen {
		r := w.one(ctx, s)
		rows = append(rows, r)
		fmt.Fprintf(out, "%s: seen after %.1f s, %s after %.1f s%s\n", s.name, r.seen.Seconds(), s.done, r.settled.Seconds(), r.problem)
		if r.problem != "" {
			good = false
			break // what comes next would say nothing
		}
	}
	return rows, good
}

func printTable(out io.Writer, rows []row) {
	t := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "\nstate\tof the\tseen after\tas\tdone\tafter")
	for _, r := range rows {
		settled := "-"
		if r.state.await != nil {
			settled = fmt.Sprintf("%.1f s", r.settled.Seconds())
		}
		fmt.Fprintf(t, "%s\t%s\t%.1f s\t%s\t%s\t%s\n", r.state.what, r.state.on, r.seen.Seconds(), r.told, r.state.done, settled)
	}
	t.Flush()
}
