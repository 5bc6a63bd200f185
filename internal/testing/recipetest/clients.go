//go:build linux

package recipetest

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// The client programs. Their last two arguments are the number of clients, and the pause between
// two statements in milliseconds. For each statement they print a line:
//
//	CLIENT UNIX_MILLISECONDS ok
//	CLIENT UNIX_MILLISECONDS failed: REASON
var (
	//go:embed clients/client.py
	pythonSource string
	//go:embed clients/Client.java
	javaSource string
	//go:embed clients/client.go.txt
	goSource string
)

// ClientsPerRecipe is the number of connections that write through each recipe.
const ClientsPerRecipe = 4

func libpqClient(conninfo string) []string { return []string{python, "-c", pythonSource, conninfo} }

// Cost is what the clients of one recipe have seen of one operation.
type Cost struct {
	Recipe   string
	Failures []string      // of statements, and of attempts to connect
	Outage   time.Duration // the longest time between two commits of one client
}

// IsWarned reports whether the recipe promises a switchover without a failure.
func (c Cost) IsWarned() bool { return c.Recipe == PgBouncer || c.Recipe == Pgx }

// clients follows the output of one client program.
type clients struct {
	program    *testcluster.Program
	read       int // bytes of the output
	lastCommit [ClientsPerRecipe]time.Time
	cost       Cost // since the operation began
}

// update reads the new lines. It skips those of a driver's own log.
func (c *clients) update() {
	for line := range strings.Lines(c.program.Log()[c.read:]) {
		if !strings.HasSuffix(line, "\n") {
			return
		}
		c.read += len(line)
		var client, millis int64
		var result string
		if _, err := fmt.Sscan(line, &client, &millis, &result); err != nil {
			continue
		}
		if result != "ok" {
			c.cost.Failures = append(c.cost.Failures, strings.TrimSpace(line))
			continue
		}
		at := time.UnixMilli(millis)
		if last := c.lastCommit[client]; !last.IsZero() {
			c.cost.Outage = max(c.cost.Outage, at.Sub(last))
		}
		c.lastCommit[client] = at
	}
}

// awaitCommits waits until each client has committed after since.
func (c *clients) awaitCommits(ctx context.Context, since time.Time) error {
	return testcluster.Await(ctx, "commits through "+c.cost.Recipe, func(context.Context) error {
		c.update()
		for _, at := range c.lastCommit {
			if !at.After(since) {
				log := c.program.Log()
				return errors.New(log[max(0, len(log)-1000):])
			}
		}
		return nil
	})
}

// Load is the clients of all recipes. Each inserts a row, pauses, and reconnects after an error.
type Load struct {
	cluster *testcluster.Cluster
	all     []*clients
}

// Start follows all recipes on a healthy cluster that has ClusterOptions, and returns when all
// clients write. They end with the cluster.
func Start(ctx context.Context, c *testcluster.Cluster, pause time.Duration) (*Load, error) {
	if err := checkInstalled(ctx); err != nil {
		return nil, err
	}
	if err := createDatabase(ctx, c); err != nil {
		return nil, err
	}
	l := &Load{cluster: c}
	for _, r := range recipes {
		command, err := r.setUp(ctx, c)
		if err != nil {
			return nil, fmt.Errorf("set up %s: %w", r.name, err)
		}
		command = append(command, strconv.Itoa(ClientsPerRecipe), strconv.FormatInt(pause.Milliseconds(), 10))
		program, err := c.StartProgram("clients of "+r.name, command...)
		if err != nil {
			return nil, err
		}
		l.all = append(l.all, &clients{program: program, cost: Cost{Recipe: r.name}})
	}
	return l, l.awaitCommits(ctx)
}

func createDatabase(ctx context.Context, c *testcluster.Cluster) error {
	leader, err := c.WaitHealthy(ctx)
	if err != nil {
		return err
	}
	out, code, err := c.Run(ctx, c.PGBin+"/psql", "-X", "-v", "ON_ERROR_STOP=1", "-h", leader.Host, "-U", "postgres",
		"-c", "CREATE USER app", "-c", "CREATE DATABASE app OWNER app", "-c", `\connect app app`,
		"-c", "CREATE TABLE written ()")
	if err == nil && code != 0 {
		err = fmt.Errorf("create the database: %s", out)
	}
	return err
}

// awaitCommits waits until every client has committed again.
func (l *Load) awaitCommits(ctx context.Context) error {
	now := time.Now()
	for _, c := range l.all {
		if err := c.awaitCommits(ctx, now); err != nil {
			return err
		}
	}
	return nil
}
