//go:build linux

package accidents

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/harness/cli"
	"github.com/tanist-ha/tanist/internal/testing/harness/stats"
)

var comparedTTLs = []time.Duration{3 * time.Second, 5 * time.Second, harness.GeneratedTTL}

// RunTTL measures what a shorter ttl gains and risks, on one cluster for each ttl side by side:
// the outage of a lost host, and the failovers that a lossy network and slow disks cause.
func RunTTL(ctx context.Context, args []string, out, errOut io.Writer) error {
	if encoded, isChild := os.LookupEnv(jobVariable); isChild {
		return runJob(ctx, encoded, out)
	}
	var t trial
	var pgBin string
	flags := cli.NewFlagSet("ttl", errOut)
	flags.IntVar(&t.Rounds, "n", 10, "how often the primary's host is lost")
	flags.DurationVar(&t.Duration, "for", time.Hour, "how long the network and the disks are bad")
	flags.IntVar(&t.LossPercent, "loss", 1, "percentage of each host's packets that are dropped")
	flags.DurationVar(&t.DiskDelay, "disk-delay", 100*time.Millisecond, "longest wait of a write, on each host")
	logs := flags.String("out", filepath.Join("out", "ttl"), "directory for the clusters' logs")
	harness.PGBinVar(flags, &pgBin)
	if err := cli.Parse(flags, args); err != nil {
		return err
	}
	if t.Rounds < 1 {
		return cli.WithCode(2, errors.New("-n must be at least 1"))
	}
	env, err := prepare(ctx, pgBin)
	if err != nil {
		return err
	}
	defer env.Close()
	results, errs := make([]trialResult, len(comparedTTLs)), make([]error, len(comparedTTLs))
	var wg sync.WaitGroup
	for i, ttl := range comparedTTLs {
		j := job{Programs: env.Programs, PGBin: env.PGBin, RequiresDisk: true, Tuning: tuning{TTL: ttl}, Trial: &t}
		j.Logs = filepath.Join(*logs, ttl.String())
		wg.Go(func() {
			if results[i], errs[i] = j.runTrial(ctx, errOut); errs[i] != nil {
				errs[i] = fmt.Errorf("ttl %s: %w (hint: the logs are in %s)", ttl, errs[i], j.Logs)
			}
		})
	}
	wg.Wait()
	printTrials(out, results)
	return errors.Join(errs...)
}

func (j job) runTrial(ctx context.Context, errOut io.Writer) (r trialResult, err error) {
	if err := os.RemoveAll(j.Logs); err != nil {
		return r, err
	}
	encoded, err := j.runChild(ctx, errOut)
	if err != nil {
		return r, err
	}
	return r, json.Unmarshal(encoded, &r)
}

// printTrials prints Markdown. A trial that has failed has no row.
func printTrials(out io.Writer, results []trialResult) {
	fmt.Fprintln(out, "| `ttl` | outage of a lost host | false failovers | longest time without a commit |")
	fmt.Fprintln(out, "| --- | --- | --- | --- |")
	for i, r := range results {
		if len(r.Outages) > 0 {
			fmt.Fprintf(out, "| %.0f | %.1f s (%.1f to %.1f) | %d | %.1f s |\n", comparedTTLs[i].Seconds(),
				stats.Median(r.Outages), slices.Min(r.Outages), slices.Max(r.Outages), r.Failovers, r.LongestPause)
		}
	}
}
