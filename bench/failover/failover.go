//go:build linux

// Package failover measures what clients see during failures. It runs a cluster of three nodes with
// real PostgreSQL and a real store, and injects one fault after the other while clients write
// numbered rows.
//
//	go run ./bench failover [-store consul] [-case switchover,stop] [-n 3] [-json rows.jsonl]
//		[-list] [-against DIR] [-patroni DIR] [-alone] [-sabotage no-guard]
//		[-generated] [-round-trip 70ms] [-slow-archive 2s]
//
// On each server, a persistent connection commits a row every 10 ms, and a new connection does so
// every 2 s. One more client knows all hosts, and GET /primary is polled on each node. Their share
// of the machine is printed; the goal is a fifth. For each case the benchmark prints:
//
//   - the median, minimum and maximum write outage, which is the longest gap between two
//     acknowledged commits of all clients together,
//   - the rows that were acknowledged but are missing at the end,
//   - the time during which two servers acknowledged commits,
//   - the time during which a node returned 200 for /primary while its server acknowledged nothing.
//
// When a host is cut off, one more client writes on that host. Its rows count for "two servers",
// but not for the outage.
//
// Absolute times differ fivefold between machines. So the cases that PostgreSQL can handle without
// an agent also run on a baseline cluster whose agents are stopped. There a script stops the
// primary and promotes a standby as soon as the primary has sent all its WAL, or restarts a killed
// server, without any wait that PostgreSQL does not need. Each outage is printed as a multiple of
// the baseline's outage in the same round. With -patroni DIR the cases also run with Patroni, on a
// third cluster with the same configuration. DIR contains the package patroni, and the packages it
// imports unless Python finds them elsewhere.
//
// For those cases the steps of the outage are printed too, from the logs of agents and servers, and
// beside those of the baseline. They show where the time goes.
//
// With -sync, commits wait for a standby on all clusters. With -pgbench N, the throughput of
// pgbench is compared in the same way.
//
// The exit code is 1 if a safety goal was missed: an acknowledged row was lost where none may be,
// two servers acknowledged, a commit came after the authority had ended, or a cluster did not
// recover. A missed speed goal is printed as MISSED.
//
// With -slow-archive D, all clusters archive their WAL, and each call of restore_command takes D.
//
// With -against DIR the benchmark compares two versions. Each repetition runs with tanist and
// tanistctl from DIR and with the current ones, on separate clusters and in alternating order. Both
// medians and their ratio are printed. Exit code 4 means that a median is more than 10 % above that
// of DIR, and that this is significant: if the two outages of each repetition are swapped at
// random, the current programs look that much slower in at most 5 % of all cases. That needs at
// least five repetitions. Cases that wait for a TTL take hours this way. With -together both
// versions run at the same time, and with -slower 10 the clients leave CPU time for other runs.
//
// With -generated the members run on files from tanist --generate-sample-config. The cases that
// have a baseline are then compared with a cluster from --no-tls instead.
//
// With -sabotage no-guard the agents run unfenced, and only the cases run in which the leader's
// agent stops working while its server runs. The benchmark must then detect two acknowledging
// servers and lost rows, and fail with exit code 1. Exit code 3 means that it detected nothing, so
// its results cannot be trusted.
//
// As root, each node has its own network namespace, and everything runs as user postgres. Without
// root, the cases that cut off a host are skipped.
package failover

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/harness/cli"
	"github.com/tanist-ha/tanist/internal/testing/harness/jsonl"
	"github.com/tanist-ha/tanist/internal/testing/harness/usage"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// Run runs the benchmark with the given command-line arguments.
func Run(ctx context.Context, args []string, out, errOut io.Writer) error {
	return cli.WithCode(run(ctx, args, out, errOut))
}

// options of the command line.
type options struct {
	n        int
	cases    string
	jsonFile string
	list     bool
	keep     bool
	pgBin    string
	verbose  bool
	// sabotage disables a protection of the cluster. The benchmark must detect the damage.
	sabotage  string
	agentArgs []string // the arguments that implement sabotage
	against   string   // folder of the programs to compare with; empty if none
	patroni   string   // folder of Patroni's package to compare with; empty if none
	alone     bool     // only one cluster runs: Patroni's if that is given, else ours
	together  bool     // both versions of a repetition run at the same time
	slower    int      // factor for the clients' interval between two rows
	sync      bool     // synchronous_mode is on
	strict    bool     // and synchronous_mode_strict
	pgbench   int      // rounds of pgbench after the cases
	store     testcluster.Kind
	setup     harness.Setup

	slowArchive time.Duration // what each call of restore_command takes; 0 for no archive
}

// parseOptions parses and validates the command line.
func parseOptions(args []string, errOut io.Writer) (o options, err error) {
	flags := cli.NewFlagSet("failover", errOut)
	flags.IntVar(&o.n, "n", 0, "repetitions of each case (default: 10, and 5 where a TTL is waited for)")
	flags.StringVar(&o.cases, "case", "", "comma separated names of the cases to run (default: all)")
	flags.StringVar(&o.jsonFile, "json", "",
		"file for the raw results, one JSON object per line (default: standard error)")
	flags.BoolVar(&o.list, "list", false, "print the names of the cases and end")
	flags.BoolVar(&o.keep, "keep", false, "leave the cluster's folder with its logs behind")
	harness.PGBinVar(flags, &o.pgBin)
	o.setup.AddFlags(flags)
	flags.BoolVar(&o.verbose, "v", false, "print the agents' logs when a repetition fails")
	store := flags.String("store", string(testcluster.EtcdStore),
		fmt.Sprintf("kind of the store, one of %v; three servers, or one etcd or API server",
			slices.Concat(testcluster.Kinds, testcluster.KubernetesKinds)))
	flags.StringVar(&o.sabotage, "sabotage", "", "no-guard: run the agents unfenced, to see that the benchmark sees it")
	flags.StringVar(&o.against, "against", "", "folder with tanist and tanistctl of another version, to compare with")
	flags.StringVar(&o.patroni, "patroni", "",
		"folder with Patroni's package, to run the same cases with it on a cluster beside ours")
	flags.BoolVar(&o.alone, "alone", false, "run one cluster only: that of -patroni if it is given, else ours")
	flags.BoolVar(&o.together, "together", false,
		"with -against: run both versions of a repetition at the same time, for cases that wait for a TTL")
	flags.IntVar(&o.slower, "slower", 2,
		"clients wait `N` times 5 ms between two rows, to leave the processor to other runs")
	flags.BoolVar(&o.sync, "sync", false, "run with synchronous_mode: no case may lose a row")
	flags.BoolVar(&o.strict, "strict", false, "as -sync, with synchronous_mode_strict")
	flags.DurationVar(&o.slowArchive, "slow-archive", 0, "archive the WAL, with a restore_command that takes so long")
	flags.IntVar(&o.pgbench, "pgbench", 0,
		"after the cases, compare `N` rounds of pgbench with the cluster that has no agents")
	if err := cli.Parse(flags, args); err != nil {
		return o, err
	}
	o.sync = o.sync || o.strict
	if o.slower < 1 {
		return o, fmt.Errorf("-slower %d: it is a factor, 1 or more", o.slower)
	}
	if o.pgbench > 0 && o.against+o.sabotage != "" {
		return o, errors.New("-pgbench needs the cluster without agents: leave -against and -sabotage out")
	}
	if o.alone && (o.against != "" || o.pgbench > 0) {
		return o, errors.New("-alone compares nothing: leave -against and -pgbench out")
	}
	if o.setup.Generated && (o.against+o.patroni+o.sabotage != "" || o.pgbench > 0 || o.sync || o.slowArchive > 0) {
		return o, errors.New("-generated runs the files as they are: " +
			"leave -against, -patroni, -sabotage, -pgbench, -sync and -slow-archive out")
	}
	if o.together && o.against == "" {
		return o, errors.New("-together needs -against")
	}
	if o.store, err = harness.ParseStore(*store); err != nil {
		return o, err
	}
	if o.agentArgs, err = harness.SabotageArgs(o.sabotage); err != nil {
		return o, err
	}
	if o.sabotage != "" && o.against+o.patroni != "" {
		return o, errors.New("-sabotage compares nothing: leave -against and -patroni out")
	}
	return o, nil
}

func run(ctx context.Context, args []string, out, errOut io.Writer) (code int, err error) {
	o, err := parseOptions(args, errOut)
	if err != nil {
		return 2, err
	}
	chosen, err := o.selectTrials()
	if err != nil {
		return 2, err
	}
	for i := range chosen {
		chosen[i].goals.lossless = chosen[i].goals.lossless || o.sync
		chosen[i].strict = chosen[i].strict || o.strict
	}
	if o.list {
		for _, t := range chosen {
			fmt.Fprintf(out, "%-28s %s\n", t.name, t.title)
		}
		return 0, nil
	}
	rows, err := jsonl.Create(o.jsonFile, errOut)
	if err != nil {
		return 2, err
	}
	defer rows.Close()
	ticks, err := usage.ReadMachine()
	if err != nil {
		return 2, err
	}
	results, err := measureAll(ctx, o, chosen, rows, out, errOut)
	var verdicts []verdict
	var comparisons []comparison
	for _, t := range chosen {
		if len(resultsOfSide(results[t.name], sideCurrent)) > 0 {
			verdicts = append(verdicts, evaluate(t, results[t.name]))
			comparisons = append(comparisons, compareVersions(t, results[t.name]))
		}
	}
	safe := printVerdicts(out, verdicts)
	printBaselineTable(out, chosen, results)
	if o.setup.Generated {
		printCostOfTLS(out, chosen, results)
		printSteps(out, chosen, results, sideNoTLS, "without TLS")
	} else {
		printSteps(out, chosen, results, sideBaseline, "PostgreSQL alone")
	}
	printLoad(out, results)
	printStolen(out, ticks)
	if o.sabotage != "" && !reportSabotage(out, verdicts) {
		return 3, err
	}
	if err != nil || !safe {
		return 1, err
	}
	if o.against != "" && !printComparisons(out, comparisons) {
		return 4, nil
	}
	return 0, nil
}

// reportSabotage prints the damage that the sabotage caused, and reports whether the benchmark
// detected it.
func reportSabotage(out io.Writer, verdicts []verdict) bool {
	var lost int
	var two time.Duration
	for _, v := range verdicts {
		lost += v.lost
		two += v.twoServers
	}
	saw := lost > 0 && two > 0
	fmt.Fprintf(out, "sabotage: two servers acknowledged for %s, %d acknowledged rows lost; seen: %v\n",
		formatSeconds(two), lost, saw)
	return saw
}

// selectTrials picks the cases by name, in the order of the list.
func (o options) selectTrials() ([]trial, error) {
	all := trialsForStore(o.store)
	if o.setup.Generated {
		all = generatedTrials(all)
	}
	if o.sabotage != "" {
		all = slices.DeleteFunc(all, func(t trial) bool { return !t.agentGone })
	}
	if os.Getuid() != 0 {
		all = slices.DeleteFunc(all, func(t trial) bool { return t.localClient || t.cutsLinks })
	}
	if o.cases == "" {
		return all, nil
	}
	var chosen []trial
	for name := range strings.SplitSeq(o.cases, ",") {
		i := slices.IndexFunc(all, func(t trial) bool { return t.name == name })
		if i < 0 {
			return nil, fmt.Errorf("there is no case %q here "+
				"(hint: -list prints the names; cutting a host off needs root)",
				name)
		}
		chosen = append(chosen, all[i])
	}
	return chosen, nil
}

// measureAll runs the chosen cases on a cluster for each side, and returns the results by case.
func measureAll(
	ctx context.Context, o options, chosen []trial, rows *jsonl.Writer, out, errOut io.Writer,
) (map[string][]result, error) {
	env, err := harness.Prepare(ctx, o.pgBin)
	if err != nil {
		return nil, err
	}
	defer env.Close()
	o.pgBin = env.PGBin
	benches, err := o.startSides(ctx, env, errOut)
	defer func() {
		for _, b := range benches {
			_ = b.c.Close()
		}
	}()
	results := map[string][]result{}
	if err == nil {
		err = runAll(ctx, benches, chosen, o.n, o.together, func(b *bench, r result) error {
			results[r.Case] = append(results[r.Case], r)
			if r.Failed != "" && o.verbose {
				b.printLogs(errOut)
			}
			return rows.Encode(r)
		})
	}
	if err == nil && o.pgbench > 0 {
		err = compareThroughput(ctx, benches, o.pgbench, out)
	}
	if err != nil && o.verbose {
		for _, b := range benches {
			b.printLogs(errOut)
		}
	}
	return results, err
}

// startCluster starts a cluster that runs the given programs.
func (o options) startCluster(
	ctx context.Context, programs testcluster.Programs, who side, errOut io.Writer,
) (*bench, error) {
	how := testcluster.Options{
		Programs: programs, PGBin: o.pgBin, AgentArgs: o.agentArgs,
		Layout: harness.Layout(), Scope: "bench", Keep: o.keep, Kind: o.store,
	}
	if o.store != testcluster.EtcdStore && !o.store.IsKubernetes() {
		how.Servers = 3
	}
	if o.store == testcluster.ConsulStore { // each node has the agent of its host
		how.ServersOf = testcluster.OneEach
	}
	if o.sync && who != sideBaseline {
		how.Dynamic = map[string]any{"synchronous_mode": true}
	}
	if o.slowArchive > 0 {
		how.Config = withSlowArchive(o.slowArchive)
	}
	o.setup.NoTLS = who == sideNoTLS
	c, err := testcluster.New(ctx, o.setup.Apply(ctx, how))
	if err != nil {
		return nil, err
	}
	if o.keep {
		fmt.Fprintln(errOut, "logs:", c.Dir)
	}
	if err := c.StartAll(); err != nil {
		c.Close()
		return nil, err
	}
	return &bench{
		c: c, slower: o.slower, side: who, generated: o.setup.Generated,
		sync: o.sync, mode: replicationMode{sync: o.sync},
	}, nil
}
