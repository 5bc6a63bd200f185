//go:build linux

// Package route measures what clients of a warned pool see of planned stops.
//
//	go run ./bench route [-switchovers 200] [-restarts 20] [-stops 20] [-through pgx] [-prepared]
//
// The cluster has three nodes with real PostgreSQL and etcd, and default settings. Its clients are
// either one pgbench behind each of two PgBouncers, or a pgx pool. None of them retries. For each
// operation, the hold is the longest time without a commit, in the slower of the PgBouncers. The
// server's outage is the same for a probe that is connected to every server, and is not warned.
//
// The exit code is 1 if a transaction fails, if a committed row is missing, or if the median of
// hold minus outage exceeds -allow.
package route

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/tanist-ha/tanist/bench/internal/cli"
	"github.com/tanist-ha/tanist/bench/internal/harness"
	"github.com/tanist-ha/tanist/bench/internal/stats"
	"github.com/tanist-ha/tanist/internal/testing/routetest"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

const (
	// stepTimeout bounds one operation with its recovery.
	stepTimeout = 3 * time.Minute
	// quietTime is how long clients write between two operations.
	quietTime = time.Second
)

type options struct {
	switchovers, restarts, stops int
	clients, rate                int
	prepared                     bool
	allow                        time.Duration
}

// series is one kind of operation, and when each was played.
type series struct {
	name    string
	count   int
	play    routetest.Operation
	windows [][2]time.Time
}

// Run runs the benchmark with the given command-line arguments.
func Run(ctx context.Context, args []string, out, errOut io.Writer) error {
	var o options
	var pgBin string
	flags := cli.NewFlagSet("route", errOut)
	flags.IntVar(&o.switchovers, "switchovers", 200, "switchovers for each kind of client")
	flags.IntVar(&o.restarts, "restarts", 20, "rolling restarts")
	flags.IntVar(&o.stops, "stops", 20, "orderly stops of the leader's agent")
	flags.IntVar(&o.clients, "clients", 8, "clients of each pool")
	flags.IntVar(&o.rate, "rate", 400, "transactions a second of each pool")
	flags.BoolVar(&o.prepared, "prepared", false, "pgbench prepares its statements: needs PgBouncer 1.21 (PGBOUNCER)")
	flags.DurationVar(&o.allow, "allow", 250*time.Millisecond, "how much longer than the outage the median hold may be")
	through := flags.String("through", "pgbouncer,pgx", "the kinds of clients")
	harness.PGBinVar(flags, &pgBin)
	if err := cli.Parse(flags, args); err != nil {
		return err
	}
	kinds := strings.Split(*through, ",")
	if o.clients < 1 || o.rate < 1 || slices.ContainsFunc(kinds, func(k string) bool { return loads[k] == nil }) {
		return cli.WithCode(2, errors.New("-clients and -rate must be positive, and -through pgbouncer, pgx or both"))
	}
	env, err := harness.Prepare(ctx, pgBin)
	if err != nil {
		return err
	}
	defer env.Close()
	var errs []error
	for _, kind := range kinds {
		if err := o.measure(ctx, env, kind, out); err != nil {
			errs = append(errs, fmt.Errorf("through %s: %w", kind, err))
		}
	}
	return errors.Join(errs...)
}

// measure plays all operations on a new cluster under one kind of client.
func (o options) measure(ctx context.Context, env *harness.Env, kind string, out io.Writer) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	c, err := env.NewCluster(ctx, testcluster.Options{Scope: "route"})
	if err != nil {
		return err
	}
	defer c.Close()
	if err := prepare(ctx, c); err != nil {
		return err
	}
	stopProbe := startProbe(ctx, c)
	stopLoad, err := loads[kind](ctx, c, o)
	if err != nil {
		return err
	}
	all := []*series{
		{name: "switchover", count: o.switchovers, play: routetest.Switchover},
		{name: "rolling restart", count: o.restarts, play: routetest.RollingRestart},
		{name: "orderly stop", count: o.stops, play: routetest.OrderlyStop},
	}
	for _, s := range all {
		for i := range s.count {
			if err := s.playOne(ctx, c); err != nil {
				return fmt.Errorf("%s %d: %w", s.name, i+1, err)
			}
			fmt.Fprintf(out, "%s: %s %d of %d\n", kind, s.name, i+1, s.count)
		}
	}
	pools, err := stopLoad()
	if err != nil {
		return err
	}
	return errors.Join(o.report(out, kind, all, pools, stopProbe()), checkRows(ctx, c, pools))
}

func prepare(ctx context.Context, c *testcluster.Cluster) error {
	ctx, cancel := harness.WithTimeout(ctx, stepTimeout)
	defer cancel()
	if err := c.StartAll(); err != nil {
		return err
	}
	leader, err := c.WaitHealthy(ctx)
	if err == nil {
		_, err = c.SQL(ctx, leader, routetest.CreateTable)
	}
	return err
}

// playOne plays the operation between two quiet times.
func (s *series) playOne(ctx context.Context, c *testcluster.Cluster) error {
	ctx, cancel := harness.WithTimeout(ctx, stepTimeout)
	defer cancel()
	leader, err := c.WaitHealthy(ctx)
	if err != nil {
		return err
	}
	if err := harness.Sleep(ctx, quietTime/2); err != nil {
		return err
	}
	began := time.Now()
	if err := s.play(ctx, c, leader); err != nil {
		return err
	}
	s.windows = append(s.windows, [2]time.Time{began, time.Now()})
	if _, err := c.WaitHealthy(ctx); err != nil {
		return err
	}
	return harness.Sleep(ctx, quietTime/2)
}

// longestGap is the longest time between two commits that overlaps the window. If the commits end
// within the window, it is the time to the window's end.
func longestGap(commits []time.Time, window [2]time.Time) (gap time.Duration) {
	i, _ := slices.BinarySearchFunc(commits, window[0], time.Time.Compare)
	last := window[0]
	if i > 0 {
		last = commits[i-1]
	}
	for _, at := range commits[i:] {
		if gap, last = max(gap, at.Sub(last)), at; at.After(window[1]) {
			return gap
		}
	}
	return max(gap, window[1].Sub(last))
}

// report prints the table, and returns what misses the targets.
func (o options) report(out io.Writer, kind string, all []*series, pools []poolResult, probe []time.Time) error {
	var errs []error
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table,
		"\nthrough\toperation\tcount\toutage (median)\thold (median)\thold (worst)\thold - outage (median)")
	for _, s := range all {
		var outages, holds, extras []time.Duration
		for _, window := range s.windows {
			outage, hold := longestGap(probe, window), time.Duration(0)
			for _, p := range pools {
				hold = max(hold, longestGap(p.commits, window))
			}
			outages, holds, extras = append(outages, outage), append(holds, hold), append(extras, hold-outage)
		}
		if s.count == 0 {
			continue
		}
		extra := stats.Quantile(extras, 0.5)
		fmt.Fprintf(table, "%s\t%s\t%d\t%.3f s\t%.3f s\t%.3f s\t%.3f s\n", kind, s.name, s.count,
			stats.Quantile(outages, 0.5).Seconds(), stats.Quantile(holds, 0.5).Seconds(),
			stats.Quantile(holds, 1).Seconds(), extra.Seconds())
		if extra > o.allow {
			errs = append(errs, fmt.Errorf("%s: clients were held %s longer than the outage", s.name, extra))
		}
	}
	errs = append(errs, table.Flush())
	for _, p := range pools {
		fmt.Fprintf(out, "%s: %d commits, %d errors\n", p.name, len(p.commits), len(p.errs))
		if len(p.errs) > 0 {
			errs = append(errs, fmt.Errorf("%s: %d errors, the first: %w", p.name, len(p.errs), p.errs[0]))
		}
	}
	return errors.Join(errs...)
}

// checkRows checks that the leader has a row for every commit.
func checkRows(ctx context.Context, c *testcluster.Cluster, pools []poolResult) error {
	ctx, cancel := harness.WithTimeout(ctx, stepTimeout)
	defer cancel()
	leader, err := c.WaitLeader(ctx)
	if err != nil {
		return err
	}
	for _, p := range pools {
		rows, err := c.SQL(ctx, leader, "SELECT count(*) FROM routed WHERE client = $1", p.client)
		if err != nil {
			return err
		}
		if len(p.commits) == 0 || len(p.errs) == 0 && rows[0][0] != fmt.Sprint(len(p.commits)) {
			return fmt.Errorf("%s: %d commits, and the leader has %s rows", p.name, len(p.commits), rows[0][0])
		}
	}
	return nil
}
