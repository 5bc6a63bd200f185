//go:build linux

package divergences

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/bench/internal/harness"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

const (
	patience    = 4 * time.Minute // a safety net on a loaded machine, not a measure of speed
	tableRows   = 100_000
	segmentSize = 1 << 20 // small WAL files, in proportion to the small database
	keptWAL     = 16      // files that wal_keep_size and slots keep
)

// offline is a file in the folder of a host that cannot write to the archive.
const offline = "offline"

// pair is a cluster of two members.
type pair struct {
	*testcluster.Cluster
	archives bool
}

func startPair(ctx context.Context, env *harness.Env, archives bool) (*pair, error) {
	p := &pair{archives: archives}
	dynamic := harness.ShortTimeouts(5)
	dynamic["maximum_lag_on_failover"] = 1 << 30 // the standby must take over however much it lacks
	c, err := env.NewCluster(ctx, testcluster.Options{
		Nodes: 2, Layout: testcluster.Namespaces, Config: p.config, Dynamic: dynamic,
	})
	if err != nil {
		return nil, err
	}
	p.Cluster = c
	if err := p.fill(ctx); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return p, nil
}

func (p *pair) config(c *testcluster.Cluster, n *testcluster.Node) (map[string]any, error) {
	cfg, err := testcluster.BaseConfig(c, n)
	if err != nil {
		return nil, err
	}
	kept := fmt.Sprintf("%dMB", keptWAL*segmentSize>>20)
	parameters := map[string]any{"max_connections": 25, "min_wal_size": "2MB", "max_wal_size": "32MB",
		"wal_keep_size": kept, "max_slot_wal_keep_size": kept}
	section := map[string]any{"parameters": parameters, "use_pg_rewind": true,
		"remove_data_directory_on_rewind_failure": true, "remove_data_directory_on_diverged_timelines": true}
	if p.archives {
		dir, err := c.MakeDir("archive")
		if err != nil {
			return nil, err
		}
		parameters["archive_mode"] = "on"
		parameters["archive_command"] = fmt.Sprintf("test ! -e ../%s && cp %%p %[2]s/%%f.$$ && mv %[2]s/%%f.$$ %[2]s/%%f", offline, dir)
		section["recovery_conf"] = map[string]any{"restore_command": restoreCommand(c)}
	}
	testcluster.Set(cfg, "bootstrap.dcs.postgresql", section)
	testcluster.Set(cfg, "bootstrap.initdb", []any{"data-checksums", map[string]any{"wal-segsize": fmt.Sprint(segmentSize >> 20)}})
	return cfg, nil
}

// restoreCommand notes each file that it fetches, for copied to count.
func restoreCommand(c *testcluster.Cluster) string {
	return fmt.Sprintf("cp %[1]s/archive/%%f %%p && echo %%f >> %[1]s/restored", c.Dir)
}

func (p *pair) fill(ctx context.Context) error {
	ctx, cancel := harness.WithTimeout(ctx, patience)
	defer cancel()
	if _, err := p.WriteFile("restored", ""); err != nil {
		return err
	}
	if err := p.Nodes[0].Start(); err != nil {
		return err
	}
	leader, err := p.WaitHealthy(ctx)
	if err != nil {
		return err
	}
	table := fmt.Sprintf("create table accounts as select id, 0 as n, repeat('x', 200) as filler from generate_series(1, %d) id", tableRows)
	if err := p.exec(ctx, leader, table, "alter table accounts add primary key (id)", "create table forks (round int)", "vacuum"); err != nil {
		return err
	}
	return p.Nodes[1].Start()
}

func (p *pair) exec(ctx context.Context, n *testcluster.Node, statements ...string) error {
	for _, sql := range statements {
		if _, err := p.SQL(ctx, n, sql); err != nil {
			return fmt.Errorf("%s: %s: %w", n.Name, sql, err)
		}
	}
	return nil
}

func (p *pair) other(n *testcluster.Node) *testcluster.Node {
	if n == p.Nodes[0] {
		return p.Nodes[1]
	}
	return p.Nodes[0]
}

// command runs a program as the cluster's user.
func (p *pair) command(ctx context.Context, args ...string) error {
	out, code, err := p.Run(ctx, args...)
	if err == nil && code != 0 {
		err = fmt.Errorf("%s: exit code %d: %s", filepath.Base(args[0]), code, out[max(0, len(out)-300):])
	}
	return err
}

// copied counts the bytes that source has sent so far, and those of the WAL files that were fetched
// from the archive.
func (p *pair) copied(source *testcluster.Node) (int64, error) {
	names, err := os.ReadFile(filepath.Join(p.Dir, "restored"))
	if err != nil {
		return 0, err
	}
	files := strings.Count(string(names), "\n") - strings.Count(string(names), ".history")
	sent, err := source.Sent()
	return sent + int64(files)*segmentSize, err
}

// measure runs work, which copies from source.
func (p *pair) measure(source *testcluster.Node, work func() error) (cost, error) {
	before, err := p.copied(source)
	if err != nil {
		return cost{}, err
	}
	began := time.Now()
	if err := work(); err != nil {
		return cost{}, err
	}
	after, err := p.copied(source)
	return cost{Bytes: after - before, Seconds: time.Since(began).Seconds()}, err
}

// until repeats check until it succeeds.
func until(ctx context.Context, interval time.Duration, check func() error) error {
	var last error
	if err := harness.Poll(ctx, interval, func() bool { last = check(); return last == nil }); err != nil {
		return fmt.Errorf("%w: %w", err, last)
	}
	return nil
}
