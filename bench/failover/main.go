//go:build linux

// Package failover measures what clients see during failures. It runs a cluster of three nodes with real PostgreSQL and a real store, and injects one fault after the other while clients write numbered rows.
//
//	go run ./bench failover [-store consul] [-case switchover,stop] [-n 3] [-json rows.jsonl]
//		[-list] [-against DIR] [-patroni DIR] [-sabotage no-guard]
//
// Per server, a held connection commits a row every 10 ms, and a fresh one every 2 s; one more
// client knows all hosts, and GET /primary of each node is asked. What they take of the machine is
// printed; the goal is a fifth. It prints, per case, median, minimum and maximum of the write
// outage (the longest silence between two acknowledged commits of all clients together), the rows
// that were acknowledged and are not present at the end, the time in which two servers
// acknowledged, and the time in which a node answered /primary with 200 while its server
// acknowledged nothing. In the cases in which a host is cut off, one more client writes on that
// host; its rows count for "two servers", not for the outage.
//
// Absolute times differ fivefold between machines. So the cases in which PostgreSQL could do the
// same without an agent are run on a second cluster beside it, whose agents have gone: a script
// stops the primary, promotes a standby as soon as the primary has sent its whole log, or starts a
// killed server again, without a wait that PostgreSQL does not need. Each outage is printed as a
// multiple of the one in the same round there. With -patroni DIR the cases are run with Patroni,
// too, on a third cluster with the same configuration; DIR has its package, patroni, and what that
// imports, unless Python finds it elsewhere.
//
// With -sync, commits wait for a standby on all clusters. With -pgbench N, the throughput of
// pgbench is compared in the same way.
//
// The exit code is 1 when a safety goal was missed: an acknowledged row lost where none may be, two
// servers that acknowledged, a commit after the authority had ended, a cluster that did not heal. A
// goal of speed that was missed is printed as MISSED.
//
// With -against DIR it compares two versions: each repetition is run with the programs tanist and
// tanistctl of DIR and with the present ones, one after the other and in changing order, on a
// cluster each. It prints the medians of both and their ratio. Exit code 4 means that a median is
// more than 10 % above that of DIR, and that this is no chance: if the two outages of each
// repetition are exchanged at random, the present programs look that much slower in at most 5 % of
// all cases. That needs five repetitions at least. Cases that wait for a TTL take hours this way;
// with -together both versions run at the same time, and with -slower 10 the clients leave room for
// other runs beside this one.
//
// With -sabotage no-guard the agents run unfenced, and only the cases are run in which the leader's
// agent goes and its server stays: the benchmark must see two servers that acknowledge and rows
// that are lost, and then fails with exit code
// 1. Exit code 3 means that it saw nothing, and is worth nothing.
//
// As root each node has a network namespace of its own, and everything runs as user postgres.
// Without root the cases that cut a host off are left out.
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

	"github.com/tanist-ha/tanist/bench/internal/cli"
	"github.com/tanist-ha/tanist/bench/internal/harness"
	"github.com/tanist-ha/tanist/bench/internal/jsonl"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// Run runs the benchmark with the given command-line arguments.
func Run(ctx context.Context, args []string, out, errOut io.Writer) error {
	return cli.WithCode(run(ctx, args, out, errOut))
}

// options of the command line.
type options struct {
	n       int
	cases   string
	rows    string
	list    bool
	keep    bool
	pgBin   string
	verbose bool
	// sabotage disables a protection of the cluster. The benchmark must detect the damage.
	sabotage  string
	agentArgs []string // the arguments that implement sabotage
	against   string   // folder of the programs to compare with; empty if none
	patroni   string   // folder of Patroni's package to compare with; empty if none
	together  bool     // both versions of a repetition run at the same time
	slower    int      // clients wait so many times as long between two rows
	sync      bool     // synchronous_mode is on
	pgbench   int      // rounds of pgbench after the cases
	kind      testcluster.Kind
}

// readOptions parses and validates the command line.
func readOptions(args []string, errOut io.Writer) (o options, err error) {
	flags := cli.NewFlagSet("failover", errOut)
	flags.IntVar(&o.n, "n", 0, "repetitions of each case (default: 10, and 5 where a TTL is waited for)")
	flags.StringVar(&o.cases, "case", "", "comma separated names of the cases to run (default: all)")
	flags.StringVar(&o.rows, "json", "", "file for the raw results, one JSON object per line (default: standard error)")
	flags.BoolVar(&o.list, "list", false, "print the names of the cases and end")
	flags.BoolVar(&o.keep, "keep", false, "leave the cluster's folder with its logs behind")
	harness.PGBinVar(flags, &o.pgBin)
	flags.BoolVar(&o.verbose, "v", false, "print the agents' logs when a repetition fails")
	store := flags.String("store", string(testcluster.EtcdStore), fmt.Sprintf("kind of the store, one of %v; three servers, or one etcd", testcluster.Kinds))
	flags.StringVar(&o.sabotage, "sabotage", "", "no-guard: run the agents unfenced, to see that the benchmark sees it")
	flags.StringVar(&o.against, "against", "", "folder with tanist and tanistctl of another version, to compare with")
	flags.StringVar(&o.patroni, "patroni", "", "folder with Patroni's package, to run the same cases with it on a cluster beside ours")
	flags.BoolVar(&o.together, "together", false, "with -against: run both versions of a repetition at the same time, for cases that wait for a TTL")
	flags.IntVar(&o.slower, "slower", 2, "clients wait `N` times 5 ms between two rows, to leave the processor to other runs")
	flags.BoolVar(&o.sync, "sync", false, "run with synchronous_mode: no case may lose a row")
	flags.IntVar(&o.pgbench, "pgbench", 0, "after the cases, compare `N` rounds of pgbench with the cluster that has no agents")
	if err := cli.Parse(flags, args); err != nil {
		return o, err
	}
	if o.slower < 1 {
		return o, fmt.Errorf("-slower %d: it is a factor, 1 or more", o.slower)
	}
	if o.pgbench > 0 && o.against+o.sabotage != "" {
		return o, errors.New("-pgbench needs the cluster without agents: leave -against and -sabotage out")
	}
	if o.together && o.against == "" {
		return o, errors.New("-together needs -against")
	}
	if o.kind, err = harness.ParseStore(*store); err != nil {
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
	o, err := readOptions(args, errOut)
	if err != nil {
		return 2, err
	}
	chosen, err := choose(o.kind, o.cases, o.sabotage)
	if err != nil {
		return 2, err
	}
	for i := range chosen {
		chosen[i].goals.lossless = chosen[i].goals.lossless || o.sync
	}
	if o.list {
		for _, t := range chosen {
			fmt.Fprintf(out, "%-28s %s\n", t.name, t.title)
		}
		return 0, nil
	}
	rows, err := jsonl.Create(o.rows, errOut)
	if err != nil {
		return 2, err
	}
	defer rows.Close()
	results, err := measureAll(ctx, o, chosen, rows, out, errOut)
	var verdicts []verdict
	var contrasts []contrast
	for _, t := range chosen {
		if len(of(results[t.name], present)) > 0 {
			verdicts, contrasts = append(verdicts, judge(t, results[t.name])), append(contrasts, contrastOf(t, results[t.name]))
		}
	}
	safe := printVerdicts(out, verdicts)
	printOwn(out, chosen, results)
	printLoad(out, results)
	if o.sabotage != "" && !sawSabotage(out, verdicts) {
		return 3, err
	}
	if err != nil || !safe {
		return 1, err
	}
	if o.against != "" && !printContrasts(out, contrasts) {
		return 4, nil
	}
	return 0, nil
}

// sawSabotage reports whether the sabotage did what it has to do, and the benchmark saw it.
func sawSabotage(out io.Writer, verdicts []verdict) bool {
	var lost int
	var two time.Duration
	for _, v := range verdicts {
		lost += v.lost
		two += v.two
	}
	saw := lost > 0 && two > 0
	fmt.Fprintf(out, "sabotage: two servers acknowledged for %s, %d acknowledged rows lost; seen: %v\n", show(two), lost, saw)
	return saw
}

// choose picks the cases by name, in the order of the list.
func choose(kind testcluster.Kind, names, sabotage string) ([]trial, error) {
	all := trials(kind)
	if sabotage != "" {
		all = slices.DeleteFunc(all, func(t trial) bool { return !t.agentGone })
	}
	if os.Getuid() != 0 {
		all = slices.DeleteFunc(all, func(t trial) bool { return t.inside || t.links })
	}
	if names == "" {
		return all, nil
	}
	var chosen []trial
	for name := range strings.SplitSeq(names, ",") {
		i := slices.IndexFunc(all, func(t trial) bool { return t.name == name })
		if i < 0 {
			return nil, fmt.Errorf("there is no case %q here (hint: -list prints the names; cutting a host off needs root)", name)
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

// start makes a cluster that runs these programs.
func (o options) start(ctx context.Context, programs testcluster.Programs, who side, errOut io.Writer) (*bench, error) {
	how := testcluster.Options{
		Programs: programs, PGBin: o.pgBin, AgentArgs: o.agentArgs,
		Layout: harness.Layout(), Scope: "bench", Keep: o.keep, Kind: o.kind,
	}
	if o.kind != testcluster.EtcdStore {
		how.Servers = 3
	}
	if o.kind == testcluster.ConsulStore { // each node has the agent of its host
		how.ServersOf = testcluster.OneEach
	}
	if o.sync && who != alone {
		how.Dynamic = map[string]any{"synchronous_mode": true, "postgresql": map[string]any{"parameters": map[string]any{
			// as the script sets it: after a crash, commits wait until the standby connects again
			"wal_retrieve_retry_interval": 100,
		}}}
	}
	c, err := testcluster.New(ctx, how)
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
	return &bench{c: c, slower: o.slower, side: who, sync: o.sync, mode: mode{sync: o.sync}}, nil
}
