//go:build linux

package recipetest

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// The client programs. Their last three arguments are the number of clients, the pause after each
// statement, and the time after which a client gives up, both in milliseconds. With 0, it has only
// the timeouts of its recipe. For each statement they print a line:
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
	command    []string // without the last three arguments
	read       int      // bytes of the output
	lastCommit []time.Time
	cost       Cost // since the operation began
}

func startClients(
	c *testcluster.Cluster, name string, command []string, count int, pause, timeout time.Duration,
) (*clients, error) {
	millis := func(d time.Duration) string { return strconv.FormatInt(d.Milliseconds(), 10) }
	args := slices.Concat(command, []string{strconv.Itoa(count), millis(pause), millis(timeout)})
	program, err := c.StartProgram("clients of "+name, args...)
	return &clients{
		program: program, command: command, lastCommit: make([]time.Time, count), cost: Cost{Recipe: name},
	}, err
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
	pause   time.Duration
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
	l := &Load{cluster: c, pause: pause}
	for _, r := range recipes {
		command, err := r.setUp(ctx, c)
		if err != nil {
			return nil, fmt.Errorf("set up %s: %w", r.name, err)
		}
		if err := l.add(r.name, command); err != nil {
			return nil, err
		}
	}
	return l, l.awaitCommits(ctx)
}

func (l *Load) add(name string, command []string) error {
	added, err := startClients(l.cluster, name, command, ClientsPerRecipe, l.pause, 0)
	if err == nil {
		l.all = append(l.all, added)
	}
	return err
}

// AddOtherHAProxy adds the recipe OtherHAProxy, with the file that another tanistctl prints.
func (l *Load) AddOtherHAProxy(ctx context.Context, tanistctl string) error {
	command, err := runPrintedHAProxy(ctx, l.cluster, tanistctl, 6000)
	if err != nil {
		return fmt.Errorf("set up %s: %w", OtherHAProxy, err)
	}
	if err := l.add(OtherHAProxy, command); err != nil {
		return err
	}
	return l.awaitCommits(ctx)
}

// Each client of a crowd waits CrowdPause after a statement or a failure, and gives up a statement
// or an attempt to connect after CrowdTimeout.
const (
	CrowdPause   = time.Second
	CrowdTimeout = 2 * time.Second
)

// WithCrowd calls play while that many more clients use one recipe. Their Cost is the last of each
// operation.
func (l *Load) WithCrowd(ctx context.Context, recipe string, size int, play func() error) error {
	at := slices.IndexFunc(l.all, func(c *clients) bool { return c.cost.Recipe == recipe })
	if at < 0 {
		return fmt.Errorf("there is no recipe %q", recipe)
	}
	crowd, err := startClients(l.cluster, recipe+" in a crowd", l.all[at].command, size, CrowdPause, CrowdTimeout)
	if err != nil {
		return err
	}
	l.all = append(l.all, crowd)
	errPlay := play()
	l.all = l.all[:len(l.all)-1]
	_, err = crowd.program.End(ctx, syscall.SIGKILL)
	return errors.Join(errPlay, err)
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
