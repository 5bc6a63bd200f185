//go:build linux

package route

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/routetest"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// poolResult is what the clients of one pool have seen.
type poolResult struct {
	name    string
	client  string // in their rows
	commits []time.Time
	errs    []error
}

// load starts clients. They write until stop.
type load func(ctx context.Context, c *testcluster.Cluster, o options) (stop func() ([]poolResult, error), err error)

var loads = map[string]load{"pgbouncer": startPgBouncers, "pgx": startPgx}

func startPgx(ctx context.Context, c *testcluster.Cluster, o options) (func() ([]poolResult, error), error) {
	pool, err := routetest.PgxPool(ctx, c, o.clients)
	if err != nil {
		return nil, err
	}
	w := routetest.StartWriters(ctx, pool, o.clients, o.interval())
	starting, cancel := harness.WithTimeout(ctx, stepTimeout)
	defer cancel()
	return func() ([]poolResult, error) {
		w.Stop()
		pool.Close()
		commits, errs := w.Results()
		return []poolResult{{name: "pgx", client: w.ID, commits: commits, errs: errs}}, nil
	}, w.AwaitCommit(starting)
}

func startPgBouncers(ctx context.Context, c *testcluster.Cluster, o options) (func() ([]poolResult, error), error) {
	names, programs := []string{"east", "west"}, []*testcluster.Program{}
	for _, name := range names {
		p, err := startPgbench(ctx, c, o, name)
		if err != nil {
			return nil, err
		}
		programs = append(programs, p)
	}
	return func() (results []poolResult, err error) {
		for i, name := range names {
			r, err := stopPgbench(ctx, c, programs[i], name)
			if err != nil {
				return nil, err
			}
			results = append(results, r)
		}
		return results, nil
	}, nil
}

// startPgbench starts a PgBouncer, and a pgbench behind it that logs each transaction.
func startPgbench(ctx context.Context, c *testcluster.Cluster, o options, name string) (*testcluster.Program, error) {
	ctx, cancel := harness.WithTimeout(ctx, stepTimeout)
	defer cancel()
	settings, protocol := "", "simple"
	if o.prepared {
		settings, protocol = "max_prepared_statements = 100", "prepared"
	}
	b, err := routetest.StartPgBouncer(ctx, c, name, settings)
	if err != nil {
		return nil, err
	}
	script, err := c.WriteFile(name+".sql", "BEGIN;\nINSERT INTO routed VALUES ('"+name+"');\nCOMMIT;\n")
	if err != nil {
		return nil, err
	}
	return c.StartProgram(name+"-pgbench", filepath.Join(c.PGBin, "pgbench"), "--no-vacuum", "--file", script,
		"--protocol", protocol, "--client", strconv.Itoa(o.clients), "--rate", strconv.Itoa(o.rate),
		"--time", "1000000", "--log", "--log-prefix", filepath.Join(c.Dir, name+"-commits"), b.Conninfo("postgres"))
}

// stopPgbench ends pgbench as its own timer would. Each client that it has aborted is one error.
func stopPgbench(ctx context.Context, c *testcluster.Cluster, p *testcluster.Program, name string) (poolResult, error) {
	ctx, cancel := harness.WithTimeout(ctx, stepTimeout)
	defer cancel()
	r := poolResult{name: "PgBouncer " + name, client: name}
	code, err := p.End(ctx, syscall.SIGALRM)
	if err != nil {
		return r, err
	}
	for line := range strings.Lines(p.Log()) {
		if strings.Contains(line, "error: client") {
			r.errs = append(r.errs, errors.New(strings.TrimSpace(line)))
		}
	}
	if code != 0 && len(r.errs) == 0 {
		return r, fmt.Errorf("pgbench: exit code %d: %s", code, p.Log())
	}
	files, _ := filepath.Glob(filepath.Join(c.Dir, name+"-commits.*")) // the pattern is well formed
	if len(files) != 1 {
		return r, fmt.Errorf("pgbench has left %d logs of transactions, want one", len(files))
	}
	r.commits, err = readCommits(files[0])
	return r, err
}

// readCommits reads when the transactions in pgbench's log have ended.
func readCommits(file string) (commits []time.Time, err error) {
	raw, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	for line := range strings.Lines(string(raw)) {
		var client, number, latency, script, seconds, micros int64
		if _, err := fmt.Sscan(line, &client, &number, &latency, &script, &seconds, &micros); err != nil {
			return nil, fmt.Errorf("read %q in pgbench's log: %w", line, err)
		}
		commits = append(commits, time.Unix(seconds, micros*1000))
	}
	slices.SortFunc(commits, time.Time.Compare)
	return commits, nil
}

// probeInterval is the resolution of the server's outage.
const probeInterval = 10 * time.Millisecond

// startProbe writes to whichever of nodes accepts it. stop returns the times of its commits.
func startProbe(ctx context.Context, c *testcluster.Cluster, nodes []*testcluster.Node) (stop func() []time.Time) {
	ctx, cancel := context.WithCancel(ctx)
	var probes sync.WaitGroup
	commits := make([][]time.Time, len(nodes))
	for i, n := range nodes {
		probes.Go(func() {
			for harness.Sleep(ctx, probeInterval) == nil {
				commits[i] = append(commits[i], probeServer(ctx, c, n)...)
			}
		})
	}
	return func() []time.Time {
		cancel()
		probes.Wait()
		return slices.SortedFunc(slices.Values(slices.Concat(commits...)), time.Time.Compare)
	}
}

// probeServer writes over one connection until that fails, as it must at each stop.
func probeServer(ctx context.Context, c *testcluster.Cluster, n *testcluster.Node) (commits []time.Time) {
	cfg, err := c.ConnConfig(n, "postgres")
	if err != nil {
		return nil
	}
	conn, err := pgx.ConnectConfig(ctx, cfg)
	if err != nil {
		return nil
	}
	defer conn.Close(ctx)
	for isStandby := true; err == nil; {
		if isStandby {
			err = conn.QueryRow(ctx, "SELECT pg_is_in_recovery()").Scan(&isStandby)
		}
		if err == nil && !isStandby {
			if _, err = conn.Exec(ctx, "INSERT INTO routed VALUES ('probe')"); err == nil {
				commits = append(commits, time.Now())
			}
		}
		err = errors.Join(err, harness.Sleep(ctx, probeInterval))
	}
	return commits
}
