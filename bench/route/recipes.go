//go:build linux

package route

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/harness/cli"
	"github.com/tanist-ha/tanist/internal/testing/harness/stats"
	"github.com/tanist-ha/tanist/internal/testing/recipetest"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

const (
	// pause is that of each client between two statements.
	pause = 20 * time.Millisecond
	// haproxyTime lets HAProxy's checks see one operation before the next begins.
	haproxyTime = 2 * time.Second
)

// rounds has, for each time that an operation was played, the cost to each recipe.
type rounds [][]recipetest.Cost

// RunRecipes measures what each recipe of docs/applications.md costs its clients at a
// switchover and at a lost host, and prints a table.
//
//	go run ./bench recipes [-switchovers 10] [-lost-hosts 3] [-ttl 5]
//
// All recipes run side by side on one cluster of three nodes, with real PostgreSQL and etcd. It
// needs root. The exit code is 1 if clients do not find the next primary, or if a statement fails
// in a switchover through PgBouncer or pgx.
func RunRecipes(ctx context.Context, args []string, out, errOut io.Writer) error {
	var pgBin string
	flags := cli.NewFlagSet("recipes", errOut)
	switchovers := flags.Int("switchovers", 10, "switchovers")
	losses := flags.Int("lost-hosts", 3, "losses of the leader's host")
	ttl := flags.Int("ttl", 5, "the cluster's ttl in seconds, from 5 to 20")
	harness.PGBinVar(flags, &pgBin)
	if err := cli.Parse(flags, args); err != nil {
		return err
	}
	if *switchovers < 1 || *losses < 1 || *ttl < 5 || *ttl > 20 {
		return cli.WithCode(2, errors.New("-switchovers and -lost-hosts must be positive, and -ttl from 5 to 20"))
	}
	if os.Getuid() != 0 {
		return cli.WithCode(2, errors.New("the hosts' network namespaces need root"))
	}
	env, err := harness.Prepare(ctx, pgBin)
	if err != nil {
		return err
	}
	defer env.Close()
	o, err := recipetest.ClusterOptions(ctx, harness.ShortTimeouts(*ttl))
	if err != nil {
		return err
	}
	return env.WithCluster(ctx, "recipes", o, errOut, func(ctx context.Context, c *testcluster.Cluster) error {
		load, err := startRecipes(ctx, c)
		if err != nil {
			return err
		}
		planned, err := repeat(ctx, errOut,
			series{"switchover", *switchovers, haproxyTime, stepTimeout}, load.Switchover)
		if err != nil {
			return err
		}
		lost, err := repeat(ctx, errOut, series{"lost host", *losses, haproxyTime, stepTimeout}, load.LoseHost)
		if err != nil {
			return err
		}
		printTable(out, planned, lost, *ttl)
		return rounds(planned).checkWarnedPools()
	})
}

func startRecipes(ctx context.Context, c *testcluster.Cluster) (*recipetest.Load, error) {
	ctx, cancel := harness.WithTimeout(ctx, stepTimeout)
	defer cancel()
	if err := c.StartAll(); err != nil {
		return nil, err
	}
	return recipetest.Start(ctx, c, pause)
}

func printTable(out io.Writer, planned, lost rounds, ttl int) {
	fmt.Fprintln(out, "| way | switchover: failures | outage | lost host: failures | outage |")
	fmt.Fprintln(out, "| --- | --- | --- | --- | --- |")
	for i, cost := range planned[0] {
		fmt.Fprintf(out, "| %s | %s | %s |\n", cost.Recipe, planned.cells(i), lost.cells(i))
	}
	fmt.Fprintf(out, "\nMedian (worst) of %d switchovers and %d lost hosts, at `ttl: %d`. "+
		"Each way has %d clients, which insert a row and pause for %d ms.\n",
		len(planned), len(lost), ttl, recipetest.ClientsPerRecipe, pause.Milliseconds())
}

// cells formats the failures and the outage of one recipe.
func (r rounds) cells(recipe int) string {
	var failures []int
	var outages []time.Duration
	for _, costs := range r {
		failures, outages = append(failures, len(costs[recipe].Failures)), append(outages, costs[recipe].Outage)
	}
	slices.Sort(failures)
	return fmt.Sprintf("%d (%d) | %.2f s (%.2f)", failures[len(failures)/2], slices.Max(failures),
		stats.Quantile(outages, 0.5).Seconds(), slices.Max(outages).Seconds())
}

func (r rounds) checkWarnedPools() error {
	var errs []error
	for _, cost := range slices.Concat(r...) {
		if cost.IsWarned() && len(cost.Failures) > 0 {
			errs = append(errs, fmt.Errorf("a switchover through %s: %s", cost.Recipe, cost.Failures[0]))
		}
	}
	return errors.Join(errs...)
}
