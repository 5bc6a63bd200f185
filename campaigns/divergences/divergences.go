//go:build linux

// Package divergences makes a leader write WAL that its successor never gets, and checks that the
// old leader streams again without an operator's help. It compares the bytes and the time of each
// rejoin with those of pg_rewind and pg_basebackup alone.
//
//	make divergences
//	go run ./campaigns divergences [-n 100] [-first 0] [-seed 1] [-json FILE]
//		[-pg-bin DIR] [-logs DIR]
//
// Hosts are network namespaces, so it needs root. Rounds that are already in FILE are skipped. The
// exit code is 1 if a round did not end with a streaming standby that has its leader's rows.
package divergences

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"

	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/harness/cli"
	"github.com/tanist-ha/tanist/internal/testing/harness/jsonl"
)

// Run runs the campaign with the given command-line arguments.
func Run(ctx context.Context, args []string, out, errOut io.Writer) error {
	r := runner{out: out}
	flags := cli.NewFlagSet("divergences", errOut)
	n := flags.Int("n", 100, "number of rounds")
	first := flags.Int("first", 0, "number of the first round")
	seed := flags.Uint64("seed", 1, "chooses what happens in each round")
	file := flags.String("json", "", "file that gets a line for each round; rounds that it has are skipped")
	harness.PGBinVar(flags, &r.pgBin)
	flags.StringVar(&r.logs, "logs", filepath.Join("out", "divergences"), "folder for the logs of rounds that failed")
	if err := cli.Parse(flags, args); err != nil {
		return err
	}
	earlier, err := jsonl.Read[result](*file)
	if err != nil {
		return err
	}
	defer r.close()
	var results []result
	for round := *first; round < *first+*n; round++ {
		p := newPlan(*seed, round)
		if i := slices.IndexFunc(earlier, func(e result) bool { return e.plan == p }); i >= 0 {
			results = append(results, earlier[i])
			continue
		}
		res, err := r.play(ctx, p)
		if err != nil {
			return err
		}
		fmt.Fprintln(out, res)
		if err := jsonl.Append(*file, res); err != nil {
			return err
		}
		results = append(results, res)
	}
	return report(out, results)
}

// runner keeps a cluster for as long as the rounds can use it.
type runner struct {
	out         io.Writer
	pgBin, logs string
	env         *harness.Env // nil until the first round needs it
	cluster     *twoNodeCluster
}

// maxAttempts is how often a round is tried. On an overloaded machine a leader may lose its key
// before it has diverged.
const maxAttempts = 3

// play runs one round. An error means that no divergence could be produced. A failed rejoin is
// reported in the result.
func (r *runner) play(ctx context.Context, p plan) (result, error) {
	for attempt := 1; ; attempt++ {
		if err := r.prepare(ctx, p.Archive); err != nil {
			return result{}, err
		}
		res, err := r.cluster.play(ctx, p)
		if ctx.Err() != nil || err == nil && res.Problem == "" {
			return res, ctx.Err()
		}
		dir := filepath.Join(r.logs, fmt.Sprintf("seed-%d-round-%d-%d", p.Seed, p.Round, attempt))
		saved := r.cluster.SaveLogs(dir)
		r.closeCluster()
		if err == nil || saved != nil || attempt == maxAttempts {
			return res, errors.Join(err, saved)
		}
		fmt.Fprintf(r.out, "round %d begins again, as no divergence was made: %v\n", p.Round, err)
	}
}

// prepare builds the programs and starts a cluster, unless the previous round left a suitable one.
func (r *runner) prepare(ctx context.Context, archive bool) (err error) {
	if r.cluster != nil && r.cluster.hasArchive == archive {
		return nil
	}
	r.closeCluster()
	if r.env == nil {
		if r.env, err = harness.Prepare(ctx, r.pgBin); err != nil {
			return err
		}
	}
	r.cluster, err = startCluster(ctx, r.env, archive)
	return err
}

func (r *runner) closeCluster() {
	if r.cluster == nil {
		return
	}
	if err := r.cluster.Close(); err != nil {
		fmt.Fprintln(r.out, err)
	}
	r.cluster = nil
}

func (r *runner) close() {
	r.closeCluster()
	if r.env != nil {
		r.env.Close()
	}
}
