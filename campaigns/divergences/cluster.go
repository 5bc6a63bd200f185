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

	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

const (
	timeout      = 4 * time.Minute // generous, for a loaded machine
	tableRows    = 100_000
	segmentSize  = 1 << 20 // small WAL files, in proportion to the small database
	keptWALFiles = 16      // files that wal_keep_size and slots keep
)

// archiveOfflineFile makes archive_command fail while it exists in a host's folder.
const archiveOfflineFile = "offline"

// twoNodeCluster is a cluster of two members.
type twoNodeCluster struct {
	*testcluster.Cluster
	hasArchive bool
}

func startCluster(ctx context.Context, env *harness.Env, archives bool) (*twoNodeCluster, error) {
	p := &twoNodeCluster{hasArchive: archives}
	dynamic := harness.ShortTimeouts(5)
	dynamic["maximum_lag_on_failover"] = 1 << 30 // the standby must take over however much it lacks
	c, err := env.NewCluster(ctx, testcluster.Options{
		Nodes: 2, Layout: testcluster.Namespaces, Config: p.config, Dynamic: dynamic,
	})
	if err != nil {
		return nil, err
	}
	p.Cluster = c
	if err := p.bootstrap(ctx); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return p, nil
}

func (p *twoNodeCluster) config(c *testcluster.Cluster, n *testcluster.Node) (map[string]any, error) {
	cfg, err := testcluster.BaseConfig(c, n)
	if err != nil {
		return nil, err
	}
	kept := fmt.Sprintf("%dMB", keptWALFiles*segmentSize>>20)
	parameters := map[string]any{"max_connections": 25, "min_wal_size": "2MB", "max_wal_size": "32MB",
		"wal_keep_size": kept, "max_slot_wal_keep_size": kept}
	section := map[string]any{"parameters": parameters, "use_pg_rewind": true,
		"remove_data_directory_on_rewind_failure": true, "remove_data_directory_on_diverged_timelines": true}
	if p.hasArchive {
		dir, err := c.MakeDir("archive")
		if err != nil {
			return nil, err
		}
		parameters["archive_mode"] = "on"
		const command = "test ! -e ../%s && cp %%p %[2]s/%%f.$$ && mv %[2]s/%%f.$$ %[2]s/%%f"
		parameters["archive_command"] = fmt.Sprintf(command, archiveOfflineFile, dir)
		section["recovery_conf"] = map[string]any{"restore_command": restoreCommand(c)}
	}
	testcluster.Set(cfg, "bootstrap.dcs.postgresql", section)
	initdb := []any{"data-checksums", map[string]any{"wal-segsize": fmt.Sprint(segmentSize >> 20)}}
	testcluster.Set(cfg, "bootstrap.initdb", initdb)
	return cfg, nil
}

// restoreCommand records each file that it fetches, so that copiedBytes can count them.
func restoreCommand(c *testcluster.Cluster) string {
	return fmt.Sprintf("cp %[1]s/archive/%%f %%p && echo %%f >> %[1]s/restored", c.Dir)
}

func (p *twoNodeCluster) bootstrap(ctx context.Context) error {
	ctx, cancel := harness.WithTimeout(ctx, timeout)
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
	table := fmt.Sprintf("create table accounts as select id, 0 as n, repeat('x', 200) as filler "+
		"from generate_series(1, %d) id", tableRows)
	err = leader.Exec(ctx, table,
		"alter table accounts add primary key (id)", "create table forks (round int)", "vacuum")
	if err != nil {
		return err
	}
	return p.Nodes[1].Start()
}

// runCommand runs a program as the cluster's user.
func (p *twoNodeCluster) runCommand(ctx context.Context, args ...string) error {
	out, code, err := p.Run(ctx, args...)
	if err == nil && code != 0 {
		err = fmt.Errorf("%s: exit code %d: %s", filepath.Base(args[0]), code, out[max(0, len(out)-300):])
	}
	return err
}

// copiedBytes counts the bytes that source has sent so far, and those of the WAL files that were
// fetched from the archive.
func (p *twoNodeCluster) copiedBytes(source *testcluster.Node) (int64, error) {
	names, err := os.ReadFile(filepath.Join(p.Dir, "restored"))
	if err != nil {
		return 0, err
	}
	files := strings.Count(string(names), "\n") - strings.Count(string(names), ".history")
	sent, err := source.SentBytes()
	return sent + int64(files)*segmentSize, err
}

// measure runs work, which copies from source.
func (p *twoNodeCluster) measure(source *testcluster.Node, work func() error) (cost, error) {
	before, err := p.copiedBytes(source)
	if err != nil {
		return cost{}, err
	}
	began := time.Now()
	if err := work(); err != nil {
		return cost{}, err
	}
	after, err := p.copiedBytes(source)
	return cost{Bytes: after - before, Seconds: time.Since(began).Seconds()}, err
}
