//go:build linux

package route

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

// recipeOptions are the flags of RunRecipes.
type recipeOptions struct {
	switchovers, losses, ttl, crowd int
	crowded                         string // recipes, with commas; "" for all
	otherCtl, pgBin                 string
}

func parseRecipeOptions(args []string, errOut io.Writer) (o recipeOptions, err error) {
	flags := cli.NewFlagSet("recipes", errOut)
	flags.IntVar(&o.switchovers, "switchovers", 10, "switchovers")
	flags.IntVar(&o.losses, "lost-hosts", 3, "losses of the leader's host")
	flags.IntVar(&o.ttl, "ttl", 5, "the cluster's ttl in seconds, from 5 to 20")
	flags.IntVar(&o.crowd, "crowd", 500, "repeat all for each recipe, with this many more clients; 0 skips that")
	flags.StringVar(&o.crowded, "crowd-for", "", "the `recipes` that get a crowd, with commas; by default all")
	flags.StringVar(&o.otherCtl, "other-tanistctl", "", "also measure the HAProxy file that this `program` prints")
	harness.PGBinVar(flags, &o.pgBin)
	switch err := cli.Parse(flags, args); {
	case err != nil:
		return o, err
	case o.switchovers < 1 || o.losses < 1 || o.ttl < 5 || o.ttl > 20:
		return o, cli.WithCode(2, errors.New("-switchovers and -lost-hosts must be positive, and -ttl from 5 to 20"))
	case o.crowd < 0 || o.crowd > recipetest.MaxClients-100:
		return o, cli.WithCode(2, fmt.Errorf("-crowd must be from 0 to %d", recipetest.MaxClients-100))
	case os.Getuid() != 0:
		return o, cli.WithCode(2, errors.New("the hosts' network namespaces need root"))
	}
	return o, nil
}

// RunRecipes measures what each recipe of docs/applications.md costs its clients at a
// switchover and at a lost host, and prints a table. It then repeats that for one recipe at a time,
// with a crowd of clients that time out and retry.
//
//	go run ./bench recipes [-switchovers 10] [-lost-hosts 3] [-ttl 5] [-crowd 500]
//
// All recipes run side by side on one cluster of three nodes, with real PostgreSQL and etcd. It
// needs root. The exit code is 1 if clients do not find the next primary, or if a statement fails
// in a switchover through PgBouncer or pgx without a crowd.
func RunRecipes(ctx context.Context, args []string, out, errOut io.Writer) error {
	o, err := parseRecipeOptions(args, errOut)
	if err != nil {
		return err
	}
	env, err := harness.Prepare(ctx, o.pgBin)
	if err != nil {
		return err
	}
	defer env.Close()
	cluster, err := recipetest.ClusterOptions(ctx, harness.ShortTimeouts(o.ttl))
	if err != nil {
		return err
	}
	return env.WithCluster(ctx, "recipes", cluster, errOut, func(ctx context.Context, c *testcluster.Cluster) error {
		load, err := startRecipes(ctx, c, o.otherCtl)
		if err != nil {
			return err
		}
		planned, lost, err := o.play(ctx, load, errOut)
		if err != nil {
			return err
		}
		printTable(out, planned, lost, o.ttl)
		return errors.Join(planned.checkWarnedPools(), o.playCrowds(ctx, load, planned[0], out, errOut))
	})
}

func (o recipeOptions) play(
	ctx context.Context, load *recipetest.Load, progress io.Writer,
) (planned, lost rounds, err error) {
	planned, err = repeat(ctx, progress, series{"switchover", o.switchovers, haproxyTime, stepTimeout}, load.Switchover)
	if err == nil {
		lost, err = repeat(ctx, progress, series{"lost host", o.losses, haproxyTime, stepTimeout}, load.LoseHost)
	}
	return planned, lost, err
}

// playCrowds prints two rows for each recipe: one for the clients of the first table, whose outage
// can be compared with it, and one for the crowd around them.
func (o recipeOptions) playCrowds(
	ctx context.Context, load *recipetest.Load, recipes []recipetest.Cost, out, progress io.Writer,
) error {
	if o.crowd == 0 {
		return nil
	}
	names := strings.Split(o.crowded, ",")
	if o.crowded == "" {
		names = nil
		for _, r := range recipes {
			names = append(names, r.Recipe)
		}
	}
	fmt.Fprintf(out, "\nWith %d more clients for one way at a time, which pause for %s and give up after %s:\n\n%s",
		o.crowd, recipetest.CrowdPause, recipetest.CrowdTimeout, tableHead)
	for _, name := range names {
		err := load.WithCrowd(ctx, name, o.crowd, func() error {
			planned, lost, err := o.play(ctx, load, progress)
			if err == nil {
				own := slices.IndexFunc(recipes, func(r recipetest.Cost) bool { return r.Recipe == name })
				printRow(out, planned, lost, own)
				printRow(out, planned, lost, len(recipes))
			}
			return err
		})
		if err != nil {
			return fmt.Errorf("a crowd through %s: %w", name, err)
		}
	}
	return nil
}

func startRecipes(ctx context.Context, c *testcluster.Cluster, otherCtl string) (*recipetest.Load, error) {
	ctx, cancel := harness.WithTimeout(ctx, stepTimeout)
	defer cancel()
	if err := c.StartAll(); err != nil {
		return nil, err
	}
	load, err := recipetest.Start(ctx, c, pause)
	if err == nil && otherCtl != "" {
		err = load.AddOtherHAProxy(ctx, otherCtl)
	}
	return load, err
}

const tableHead = `| way | switchover: failures | outage | lost host: failures | outage |
| --- | --- | --- | --- | --- |
`

func printRow(out io.Writer, planned, lost rounds, recipe int) {
	fmt.Fprintf(out, "| %s | %s | %s |\n", planned[0][recipe].Recipe, planned.cells(recipe), lost.cells(recipe))
}

func printTable(out io.Writer, planned, lost rounds, ttl int) {
	fmt.Fprint(out, tableHead)
	for i := range planned[0] {
		printRow(out, planned, lost, i)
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
