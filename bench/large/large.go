//go:build linux

// Package large measures switchover, orderly stop and crash of a leader that has 1 GB of buffers,
// half of them dirty, a spread checkpoint in progress, and 300 connections of pgbench at half its
// maximum rate.
//
//	make bench-large PATRONI=DIR
//	go run ./bench large [-n 5] [-event LIST] [-mode LIST] [-patroni DIR]
//		[-members N] [-against DIR] [-cascade] [-buffers GB] [-json FILE] [-picture FILE]
//
// The systems take turns, in an order that is reversed in each round, and the machine should do
// nothing else. The modes strict and quorum need -members 3, as commits would otherwise wait for
// the former primary. Rounds that are already in FILE are skipped. The exit code is 1 if a round
// lost an acknowledged row or saw two primaries.
package large

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/harness/cli"
	"github.com/tanist-ha/tanist/internal/testing/harness/jsonl"
)

// system is what manages a cluster.
type system string

const (
	tanist  system = "tanist"
	patroni system = "Patroni"

	earlier  system = "the earlier tanist" // the binaries of -against
	cascaded system = "tanist with a cascade"
	baseline system = "tanist with 1 GB" // beside larger -buffers
)

// mode is the kind of replication.
type mode string

const (
	asynchronous mode = "asynchronous"
	synchronous  mode = "synchronous"
	strict       mode = "strict" // synchronous, and commits wait if there is no standby
	quorum       mode = "quorum" // strict, and any standby may confirm a commit
)

// modes lists them all, in the order of the report.
var modes = []mode{asynchronous, synchronous, strict, quorum}

func (m mode) isStrict() bool { return m == strict || m == quorum }

// plan names one round.
type plan struct {
	Mode   mode   `json:"mode"`
	Event  event  `json:"event"`
	System system `json:"system"`
	Round  int    `json:"round"`
}

type options struct {
	rounds, rate, recovery        int
	events, modes                 string
	pgBin, patroni, file, picture string
	against                       string
	buffers, members              int
	cascade, keepsLogs            bool
}

// Run runs the benchmark with the given command-line arguments.
func Run(ctx context.Context, args []string, out, errOut io.Writer) error {
	var o options
	flags := cli.NewFlagSet("large", errOut)
	flags.IntVar(&o.rounds, "n", 5, "rounds of each event")
	flags.IntVar(&o.rate, "rate", 0, "transactions a second (default: half the maximum, measured for each mode)")
	flags.StringVar(&o.events, "event", "switchover,stop,crash,crash-long,crash-quiet,crash-behind",
		"events, with commas")
	flags.IntVar(&o.recovery, "recovery", 2048, "megabytes of WAL that crash-long leaves to recover")
	flags.StringVar(&o.modes, "mode", "asynchronous,synchronous", fmt.Sprint("some of ", modes, ", with commas"))
	flags.IntVar(&o.members, "members", 2, "members of each cluster: 2, or 3 for a second standby")
	flags.StringVar(&o.patroni, "patroni", "", "folder with Patroni's package, to measure it too")
	flags.StringVar(&o.against, "against", "", "directory with tanist and tanistctl of another version, to compare")
	flags.BoolVar(&o.cascade, "cascade", false, "also measure with a third member, which streams from the standby")
	flags.IntVar(&o.buffers, "buffers", 1, "gigabytes of shared buffers; more than 1 are compared with 1")
	flags.BoolVar(&o.keepsLogs, "logs", false, "save the logs also if no round fails")
	flags.StringVar(&o.file, "json", "", "file that gets a line for each round; rounds that it has are skipped")
	flags.StringVar(&o.picture, "picture", "", "SVG file for the throughput during a switchover")
	harness.PGBinVar(flags, &o.pgBin)
	if err := cli.Parse(flags, args); err != nil {
		return err
	}
	plans, err := o.plans()
	if err != nil {
		return cli.WithCode(2, err)
	}
	r := runner{options: o, out: out, errOut: errOut, clusters: map[system]*cluster{}}
	defer r.close()
	if r.results, err = jsonl.Read[result](o.file); err != nil {
		return err
	}
	for _, p := range plans {
		if err := r.play(ctx, p); err != nil {
			return fmt.Errorf("%s, %s, %s, round %d: %w", p.System, p.Mode, p.Event, p.Round, err)
		}
	}
	if o.picture != "" {
		err = os.WriteFile(o.picture, []byte(picture(r.results)), 0o644)
	}
	return errors.Join(err, report(out, r.results))
}

// plans lists the rounds in their order.
func (o options) plans() (plans []plan, err error) {
	systems := []system{tanist}
	if o.patroni != "" {
		systems = append(systems, patroni)
	}
	if o.against != "" {
		systems = append(systems, earlier)
	}
	if o.cascade {
		systems = append(systems, cascaded)
	}
	if o.buffers > 1 {
		systems = append(systems, baseline)
	}
	chosenModes, err := o.chosenModes()
	if err != nil {
		return nil, err
	}
	chosen, err := parseList(o.events, events...)
	if err != nil {
		return nil, fmt.Errorf("-event: %w", err)
	}
	for _, m := range chosenModes {
		for _, e := range chosen {
			for round := 1; round <= o.rounds; round++ {
				for _, s := range systems {
					if !e.isStaged() || s != patroni && m == asynchronous {
						plans = append(plans, plan{m, e, s, round})
					}
				}
				slices.Reverse(systems) // a round leaves work for the disk, which the next one pays for
			}
		}
	}
	return plans, nil
}

// chosenModes returns the modes of -mode, if they fit the number of members.
func (o options) chosenModes() ([]mode, error) {
	chosen, err := parseList(o.modes, modes...)
	switch {
	case err != nil:
		return nil, fmt.Errorf("-mode: %w", err)
	case o.members != 2 && o.members != 3:
		return nil, errors.New("-members must be 2 or 3")
	case o.members == 2 && slices.ContainsFunc(chosen, mode.isStrict):
		return nil, errors.New("strict mode needs a second standby (hint: -members 3)")
	}
	return chosen, nil
}

func parseList[T ~string](text string, known ...T) (list []T, err error) {
	for name := range strings.SplitSeq(text, ",") {
		if !slices.Contains(known, T(name)) {
			return nil, fmt.Errorf("there is no %q (hint: %v)", name, known)
		}
		list = append(list, T(name))
	}
	return list, nil
}

// runner starts each system's cluster when a round first needs it.
type runner struct {
	options
	out, errOut io.Writer
	env         *harness.Env
	clusters    map[system]*cluster
	results     []result
}

// play runs a round, unless an earlier run has.
func (r *runner) play(ctx context.Context, p plan) error {
	if slices.ContainsFunc(r.results, func(done result) bool { return done.plan == p }) {
		return nil
	}
	c, err := r.cluster(ctx, p.System)
	if err != nil {
		return err
	}
	res, err := r.measure(ctx, c, p)
	if err != nil || !res.isSafe() || r.keepsLogs && p.Round == r.rounds {
		if err = errors.Join(err, harness.KeepLogs(c.Cluster, "large", r.errOut)); err != nil {
			return err
		}
	}
	fmt.Fprintln(r.out, res)
	r.results = append(r.results, res)
	return jsonl.Append(r.file, res)
}

func (r *runner) measure(ctx context.Context, c *cluster, p plan) (result, error) {
	ctx, cancel := harness.WithTimeout(ctx, roundTimeout)
	defer cancel()
	if err := c.settle(ctx, p.Mode); err != nil {
		return result{}, err
	}
	rate, err := r.rateOf(ctx, c, p.Mode)
	if err != nil {
		return result{}, err
	}
	return c.play(ctx, p, rate, (float64(p.Round)-0.5)/float64(r.rounds))
}

// rateOf returns the rate of a mode. All systems, and a run that is resumed, get the same.
func (r *runner) rateOf(ctx context.Context, c *cluster, m mode) (int, error) {
	if r.rate > 0 {
		return r.rate, nil
	}
	if i := slices.IndexFunc(r.results, func(done result) bool { return done.Mode == m }); i >= 0 {
		return r.results[i].Rate, nil
	}
	most, err := c.maximumRate(ctx)
	if err != nil {
		return 0, err
	}
	fmt.Fprintf(r.out, "%s: at most %d transactions a second\n", m, most)
	return most / 2, nil
}

func (r *runner) cluster(ctx context.Context, s system) (c *cluster, err error) {
	if c = r.clusters[s]; c != nil {
		return c, nil
	}
	if r.env == nil {
		if r.env, err = harness.Prepare(ctx, r.pgBin); err != nil {
			return nil, err
		}
	}
	agents, nodes, gigabytes := r.env.Programs, r.members, max(r.buffers, 1)
	switch s {
	case patroni:
		agents, err = r.env.Patroni(r.patroni)
	case earlier:
		agents, err = r.env.Release(r.against)
	case cascaded:
		nodes = 3
	case baseline:
		gigabytes = 1
	}
	if err != nil {
		return nil, err
	}
	fmt.Fprintf(r.out, "filling the database of %s\n", s)
	if c, err = newCluster(ctx, agents, r.env.PGBin, nodes, gigabytes); err != nil {
		return nil, err
	}
	r.clusters[s], c.longRecovery, c.hasCascade = c, int64(r.recovery)<<20, s == cascaded
	if err := c.fill(ctx); err != nil {
		return nil, errors.Join(err, harness.KeepLogs(c.Cluster, "large", r.errOut))
	}
	return c, nil
}

func (r *runner) close() {
	for _, c := range r.clusters {
		c.Close()
	}
	if r.env != nil {
		r.env.Close()
	}
}
