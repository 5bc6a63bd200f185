//go:build linux

// Package calm runs a healthy cluster under load and expects that nothing happens: no fence, no
// demotion, no restart, no change of leader, no failed transaction.
//
//	go run ./campaigns calm [-for 1h] [-clients 16] [-rate N] [-busy 2] [-store S]
//		[-short-ttl | -generated] [-round-trip 70ms]
//
// The cluster has three nodes with real PostgreSQL and etcd, and default settings, the profile
// with a short ttl, or generated files. pgbench writes on the primary while busy loops occupy the
// machine's cores. Once a minute the campaign prints the load, the members' counters, and how
// close the leader has come to a demotion. As there is no fault, the first event means exit code 1.
package calm

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/harness/cli"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// load describes the load on the cluster and its machine.
type load struct {
	duration        time.Duration
	clients, rate   int
	busyLoops, nice int
	pgBin           string
	shortTTL        bool
}

// Run runs the campaign with the given command-line arguments.
func Run(ctx context.Context, args []string, out, errOut io.Writer) error {
	var l load
	flags := cli.NewFlagSet("calm", errOut)
	flags.DurationVar(&l.duration, "for", time.Hour, "how long")
	flags.IntVar(&l.clients, "clients", 16, "clients of pgbench")
	flags.IntVar(&l.rate, "rate", 0, "transactions a second (0: as many as it can)")
	flags.IntVar(&l.busyLoops, "busy", 2, "busy loops beside it")
	flags.IntVar(&l.nice, "nice", 0, "niceness of the busy loops")
	flags.BoolVar(&l.shortTTL, "short-ttl", false, "use the profile with a short ttl, on three members of etcd")
	store := flags.String("store", "etcd", "etcd or embedetcd")
	harness.PGBinVar(flags, &l.pgBin)
	var setup harness.Setup
	setup.AddFlags(flags)
	if err := cli.Parse(flags, args); err != nil {
		return err
	}
	kind, err := harness.ParseEtcd(*store)
	if err != nil {
		return cli.WithCode(2, err)
	}
	if l.shortTTL && setup.Generated {
		return cli.WithCode(2, errors.New("generated files have their own ttl: leave -short-ttl out"))
	}
	o := setup.Apply(ctx, testcluster.Options{Scope: "calm", Kind: kind})
	if l.shortTTL {
		o = harness.WithShortTTL(o)
	}
	env, err := harness.Prepare(ctx, l.pgBin)
	if err != nil {
		return err
	}
	defer env.Close()
	return env.WithCluster(ctx, "calm", o, errOut, func(ctx context.Context, c *testcluster.Cluster) error {
		return l.run(ctx, c, out)
	})
}

// run starts the cluster and the load, and watches the cluster.
func (l load) run(ctx context.Context, c *testcluster.Cluster, out io.Writer) error {
	if err := c.StartAll(); err != nil {
		return err
	}
	starting, cancel := context.WithTimeoutCause(ctx, 2*time.Minute, errors.New("no healthy cluster within 2 minutes"))
	defer cancel()
	leader, err := c.WaitHealthy(starting)
	if err != nil {
		return err
	}
	if l.shortTTL {
		if err := c.WaitTTL(starting, harness.ShortTTL); err != nil {
			return err
		}
	}
	if text, code, err := c.Run(ctx, leader.Pgbench("-i", "-s", "10", "--quiet")...); err != nil || code != 0 {
		return fmt.Errorf("prepare pgbench: exit code %d, %w: %s", code, err, text)
	}
	for i := range l.busyLoops {
		command := []string{"nice", "-n", strconv.Itoa(l.nice), "sh", "-c", "while :; do :; done"}
		if _, _, err := c.Spawn("busy"+strconv.Itoa(i), command...); err != nil {
			return err
		}
	}
	before, err := observe(ctx, c)
	if err != nil {
		return err
	}
	seconds := strconv.Itoa(int(l.duration.Seconds()))
	args := []string{"-c", strconv.Itoa(l.clients), "-j", "2", "-T", seconds, "-P", "60"}
	if l.rate > 0 {
		args = append(args, "-R", strconv.Itoa(l.rate))
	}
	log, done, err := c.Spawn("pgbench", leader.Pgbench(args...)...)
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "%s leads; store %s; pgbench with %d clients for %s, %d busy loops\n",
		leader.Name, c.Kind, l.clients, l.duration, l.busyLoops)
	if err := watch(ctx, c, leader, before, done, out); err != nil {
		return err
	}
	return checkPgbenchReport(log, out)
}

// watch compares the state with the initial one every minute, until the load has ended.
func watch(
	ctx context.Context, c *testcluster.Cluster, leader *testcluster.Node, before clusterState,
	done <-chan struct{}, out io.Writer,
) error {
	tick, sample := time.NewTicker(time.Minute), time.NewTicker(sampleInterval)
	defer tick.Stop()
	defer sample.Stop()
	var m margin
	for {
		ended := false
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-done:
			ended = true
		case <-sample.C:
			m.sample(ctx, leader)
			continue
		case <-tick.C:
		}
		now, err := observe(ctx, c)
		if err != nil {
			return err
		}
		load, _ := os.ReadFile("/proc/loadavg")
		fmt.Fprintf(out, "%s  load %s  %s; %s\n",
			time.Now().Format(time.TimeOnly), strings.Join(strings.Fields(string(load))[:3], " "), now, m)
		if now != before {
			return fmt.Errorf("something happened without a fault: before %s, now %s", before, now)
		}
		if ended {
			return nil
		}
	}
}

// checkPgbenchReport prints the end of pgbench's report and checks that no transaction failed.
func checkPgbenchReport(log string, out io.Writer) error {
	raw, err := os.ReadFile(log)
	if err != nil {
		return err
	}
	_, report, found := strings.Cut(string(raw), "transaction type:")
	fmt.Fprintf(out, "transaction type:%s", report)
	if !found || !strings.Contains(report, "number of failed transactions: 0 ") {
		return fmt.Errorf("pgbench did not end well: %s", raw[max(0, len(raw)-2000):])
	}
	return nil
}

// clusterState is what must not change.
type clusterState struct {
	leader      string
	fences      float64 // sum over all members
	demotions   float64 // sum over all members
	timeline    float64
	postmasters string
}

func (s clusterState) String() string {
	return fmt.Sprintf("leader %s, postmasters %s, timelines %g, fences %g, demotions %g",
		s.leader, s.postmasters, s.timeline, s.fences, s.demotions)
}

// observe collects the state from every member.
func observe(ctx context.Context, c *testcluster.Cluster) (clusterState, error) {
	var s clusterState
	leader, err := c.Leader(ctx)
	if err != nil {
		return s, err
	}
	if leader != nil {
		s.leader = leader.Name
	}
	for _, n := range c.Nodes {
		code, text, err := n.REST(ctx, http.MethodGet, "/metrics", nil)
		if err != nil || code != http.StatusOK {
			return s, fmt.Errorf("ask %s for its metrics: code %d, %w", n.Name, code, err)
		}
		sums := map[string]*float64{
			"tanist_fence_fired_total":  &s.fences,
			"tanist_demotions_total":    &s.demotions,
			"patroni_postgres_timeline": &s.timeline,
		}
		for name, sum := range sums {
			v, err := parseMetric(text, name)
			if err != nil {
				return s, fmt.Errorf("read the metrics of %s: %w", n.Name, err)
			}
			*sum += v
		}
		pid, _ := n.Postmaster()
		s.postmasters += strconv.Itoa(pid) + " "
	}
	s.postmasters = strings.TrimSpace(s.postmasters)
	return s, nil
}

// parseMetric finds the only sample of a metric in Prometheus's text format.
func parseMetric(text, name string) (float64, error) {
	for line := range strings.Lines(text) {
		rest, ok := strings.CutPrefix(line, name)
		if !ok || rest[0] != '{' && rest[0] != ' ' {
			continue
		}
		fields := strings.Fields(rest)
		return strconv.ParseFloat(fields[len(fields)-1], 64)
	}
	return 0, fmt.Errorf("no metric %s", name)
}
