//go:build linux

package failover

import (
	"context"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"

	"github.com/tanist-ha/tanist/internal/testing/harness/stats"
)

var tpsLine = regexp.MustCompile(`(?m)^tps = ([0-9.]+)`)

// compareThroughput runs pgbench on the cluster with agents and on the one without, in alternating
// order, and prints the ratios.
func compareThroughput(ctx context.Context, benches []*bench, rounds int, out io.Writer) error {
	on := slices.DeleteFunc(slices.Clone(benches), func(b *bench) bool {
		return b.side != sideCurrent && b.side != sideBaseline
	})
	for _, b := range on {
		if _, err := b.pgbench(ctx, "-i", "-s", "4", "--quiet"); err != nil {
			return err
		}
	}
	var ratios []float64
	for round := 1; round <= rounds; round++ {
		tps := map[side]float64{}
		for _, b := range on {
			report, err := b.pgbench(ctx, "-c", "4", "-T", "5")
			if err != nil {
				return err
			}
			found := tpsLine.FindStringSubmatch(report)
			if found == nil {
				return fmt.Errorf("pgbench printed no tps: %s", report)
			}
			tps[b.side], _ = strconv.ParseFloat(found[1], 64)
		}
		ratios = append(ratios, tps[sideCurrent]/tps[sideBaseline])
		fmt.Fprintf(out, "pgbench, round %d: %.0f tps with agents, %.0f without\n",
			round, tps[sideCurrent], tps[sideBaseline])
		slices.Reverse(on)
	}
	fmt.Fprintf(out, "pgbench with agents against without: median %.2f (%.2f to %.2f)\n",
		stats.Median(ratios), slices.Min(ratios), slices.Max(ratios))
	return nil
}

// pgbench runs it on the primary of a healthy cluster, and returns its report.
func (b *bench) pgbench(ctx context.Context, args ...string) (string, error) {
	leader, err := b.waitHealthy(ctx)
	if err != nil {
		return "", err
	}
	if _, err := b.successor(ctx, leader); err != nil {
		return "", err
	}
	report, code, err := b.c.Run(ctx, leader.Pgbench(args...)...)
	if err != nil {
		return "", fmt.Errorf("run pgbench: %w", err)
	}
	if code != 0 {
		return "", fmt.Errorf("pgbench ended with exit code %d: %s", code, report)
	}
	return report, nil
}
