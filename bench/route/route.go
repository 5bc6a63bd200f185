//go:build linux

// Package route measures what clients of a warned pool see of planned stops and lost hosts.
//
//	go run ./bench route [-switchovers 200] [-restarts 20] [-stops 20] [-through pgx] [-prepared]
//	    [-lost 30] [-lost-standbys 10] [-store etcd,embedetcd] [-only planned|lost]
//
// # Planned stops
//
// The cluster has three nodes with real PostgreSQL and etcd, and default settings. Its clients are
// either one pgbench behind each of two PgBouncers, or a pgx pool. None of them retries. For each
// operation, the hold is the longest time without a commit, in the slower of the PgBouncers. The
// server's outage is the same for a probe that is connected to every server, and is not warned. So
// a hold is the outage, plus the drain before it, plus the time that the agent needs to see the end
// of the promotion and the pool needs to log in.
//
// The exit code is 1 if a transaction fails, if a committed row is missing, or if the median of
// hold minus outage exceeds -allow.
//
// # Lost hosts
//
// They need root. The cluster has the short ttl of docs/reference/configuration.md, and clients
// without a timeout write through a PgBouncer. Each host has a member of etcd. A lost one is
// silent: its packets vanish, and a separate etcd's member is frozen. The leader of a separate etcd
// is put on a standby's host; the embedded etcd's has to get there by itself. The promotion is the
// first commit of a probe that is connected to the standbys.
//
// The exit code is 1 if the slowest client's outage exceeds ttl + 1 s in the median or ttl + 2.5 s
// at worst, if a client commits later than 0.5 s after the promotion, or if the loss of a standby's
// host that leads etcd demotes the primary or costs an error.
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

	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/harness/cli"
	"github.com/tanist-ha/tanist/internal/testing/harness/stats"
	"github.com/tanist-ha/tanist/internal/testing/routetest"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/fault"
)

const (
	// stepTimeout bounds one operation with its recovery.
	stepTimeout = 3 * time.Minute
	// startTime is how long clients write before the first operation.
	startTime = time.Second
	// quietTime is how long clients write between two operations, which keeps their holds apart.
	quietTime = 100 * time.Millisecond
)

type options struct {
	switchovers, restarts, stops int
	lost, lostStandbys           int
	clients, rate                int
	prepared                     bool
	allow                        time.Duration
	through                      []string
	stores                       []testcluster.Kind
	pgBin                        string
}

// interval is the time between two transactions of one client.
func (o options) interval() time.Duration {
	return time.Duration(o.clients) * time.Second / time.Duration(o.rate)
}

// stops is one kind of planned stop, and when each was played.
type stops struct {
	name    string
	count   int
	play    fault.Step
	windows [][2]time.Time
	// awaitReady waits until the next one can begin, and returns the leader.
	awaitReady func(context.Context) (*testcluster.Node, error)
}

// Run runs the benchmark with the given command-line arguments.
func Run(ctx context.Context, args []string, out, errOut io.Writer) error {
	o, err := parseOptions(args, errOut)
	if err != nil {
		return err
	}
	env, err := harness.Prepare(ctx, o.pgBin)
	if err != nil {
		return err
	}
	defer env.Close()
	var errs []error
	for _, kind := range o.through {
		play := func(ctx context.Context, c *testcluster.Cluster) error { return o.playStops(ctx, c, kind, out) }
		if err := env.WithCluster(ctx, "route", testcluster.Options{Scope: "route"}, errOut, play); err != nil {
			errs = append(errs, fmt.Errorf("through %s: %w", kind, err))
		}
	}
	for _, store := range o.stores {
		if err := o.measureLostHosts(ctx, env, store, out, errOut); err != nil {
			errs = append(errs, fmt.Errorf("on %s: %w", store, err))
		}
	}
	return errors.Join(errs...)
}

func parseOptions(args []string, errOut io.Writer) (o options, err error) {
	flags := cli.NewFlagSet("route", errOut)
	flags.IntVar(&o.switchovers, "switchovers", 200, "switchovers for each kind of client")
	flags.IntVar(&o.restarts, "restarts", 20, "rolling restarts")
	flags.IntVar(&o.stops, "stops", 20, "orderly stops of the leader's agent")
	flags.IntVar(&o.lost, "lost", 30, "losses of the primary's host, on each store")
	flags.IntVar(&o.lostStandbys, "lost-standbys", 10, "losses of a standby's host that leads etcd, on each store")
	flags.IntVar(&o.clients, "clients", 8, "clients of each pool")
	flags.IntVar(&o.rate, "rate", 400, "transactions a second of each pool")
	flags.BoolVar(&o.prepared, "prepared", false, "pgbench prepares its statements: needs PgBouncer 1.21 (PGBOUNCER)")
	flags.DurationVar(&o.allow, "allow", 250*time.Millisecond, "how much longer than the outage the median hold may be")
	through := flags.String("through", "pgbouncer,pgx", "the kinds of clients in planned stops")
	stores := flags.String("store", "etcd,embedetcd", "the stores for lost hosts")
	only := flags.String("only", "", "play only one part: planned or lost")
	harness.PGBinVar(flags, &o.pgBin)
	if err := cli.Parse(flags, args); err != nil {
		return o, err
	}
	o.through = strings.Split(*through, ",")
	for name := range strings.SplitSeq(*stores, ",") {
		store, err := harness.ParseEtcd(name)
		if err != nil {
			return o, cli.WithCode(2, err)
		}
		o.stores = append(o.stores, store)
	}
	switch {
	case o.clients < 1 || o.rate < 1 || slices.ContainsFunc(o.through, func(k string) bool { return loads[k] == nil }):
		return o, cli.WithCode(2, errors.New("-clients and -rate must be positive, -through pgbouncer, pgx or both"))
	case *only == "planned":
		o.stores = nil
	case *only == "lost":
		o.through = nil
	case *only != "":
		return o, cli.WithCode(2, fmt.Errorf("there is no part %q (hint: -only planned, or -only lost)", *only))
	}
	return o, nil
}

func (o options) playStops(ctx context.Context, c *testcluster.Cluster, kind string, out io.Writer) error {
	if _, err := prepare(ctx, c); err != nil {
		return err
	}
	stopProbe := startProbe(ctx, c, c.Nodes)
	stopLoad, err := loads[kind](ctx, c, o)
	if err != nil {
		return err
	}
	if err := harness.Sleep(ctx, startTime); err != nil {
		return err
	}
	all := []*stops{
		// The candidate is not the last leader, so that one's member key need not be awaited.
		{name: "switchover", count: o.switchovers, play: fault.Switchover, awaitReady: c.WaitStreaming},
		{name: "rolling restart", count: o.restarts, play: fault.RollingRestart, awaitReady: c.WaitHealthy},
		{name: "orderly stop", count: o.stops, play: fault.OrderlyStop, awaitReady: c.WaitHealthy},
	}
	for _, s := range all {
		s.windows, err = repeat(ctx, out, series{kind + ": " + s.name, s.count, quietTime, stepTimeout}, s.playOne)
		if err != nil {
			return err
		}
	}
	// The last hold must end before the clients do.
	ending, cancel := harness.WithTimeout(ctx, stepTimeout)
	defer cancel()
	if err := harness.Sleep(ctx, quietTime); err != nil {
		return err
	}
	if _, err := c.WaitHealthy(ending); err != nil {
		return err
	}
	pools, err := stopLoad()
	if err != nil {
		return err
	}
	return errors.Join(o.report(out, kind, all, pools, stopProbe()), checkRows(ctx, c, pools))
}

// prepare starts the cluster, and returns its leader.
func prepare(ctx context.Context, c *testcluster.Cluster) (*testcluster.Node, error) {
	ctx, cancel := harness.WithTimeout(ctx, stepTimeout)
	defer cancel()
	if err := c.StartAll(); err != nil {
		return nil, err
	}
	leader, err := c.WaitHealthy(ctx)
	if err != nil {
		return nil, err
	}
	return leader, leader.Exec(ctx, routetest.CreateTable)
}

// playOne waits until the cluster is ready, and plays the operation.
func (s *stops) playOne(ctx context.Context) (window [2]time.Time, err error) {
	leader, err := s.awaitReady(ctx)
	if err != nil {
		return window, err
	}
	began := time.Now()
	err = s.play(ctx, leader)
	return [2]time.Time{began, time.Now()}, err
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
func (o options) report(out io.Writer, kind string, all []*stops, pools []poolResult, probe []time.Time) error {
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
