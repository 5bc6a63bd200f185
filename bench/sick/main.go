//go:build linux

// Command sick lets servers of a cluster fall ill without dying, and prints what is seen of it,
// after how long, and what is done.
//
//	make sick
//	go run ./bench/sick [-only disk-full,server-hangs] [-pg-bin DIR] [-logs DIR]
//
// Real processes on file systems of their own: it needs root. The exit code is 1 if a state was not
// seen, if something else was done than expected, or if the cluster was not well a while after the
// state was over.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"text/tabwriter"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	good, err := run(ctx, os.Args[1:], os.Stdout)
	if err != nil {
		fmt.Fprintln(os.Stderr, "sick:", err)
	}
	if !good || err != nil {
		os.Exit(1)
	}
}

// run plays the states, and reports whether each went as expected.
func run(ctx context.Context, args []string, out io.Writer) (good bool, err error) {
	flags := flag.NewFlagSet("sick", flag.ContinueOnError)
	only := flags.String("only", "", "comma separated names of the states to play (default: all)")
	pgBin := flags.String("pg-bin", "", "folder of PostgreSQL's programs (default: version 15, else the newest)")
	logs := flags.String("logs", filepath.Join("out", "sick"), "folder for the agents' logs if something went wrong")
	if err := flags.Parse(args); err != nil {
		return false, err
	}
	chosen := states
	if *only != "" {
		names := strings.Split(*only, ",")
		chosen = slices.DeleteFunc(slices.Clone(states), func(s state) bool { return !slices.Contains(names, s.name) })
		if len(chosen) != len(names) {
			return false, fmt.Errorf("-only %s names states that there are not", *only)
		}
	}
	programs, err := testcluster.Build(ctx)
	if err != nil {
		return false, err
	}
	defer programs.Remove()
	if *pgBin == "" {
		if *pgBin, err = testcluster.FindPostgres(); err != nil {
			return false, err
		}
	}
	w, err := open(ctx, programs, *pgBin)
	if err != nil {
		return false, err
	}
	rows, good := w.play(ctx, chosen, out)
	if !good {
		err = w.save(*logs)
	}
	printTable(out, rows)
	return good, errors.Join(err, w.c.Close())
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
