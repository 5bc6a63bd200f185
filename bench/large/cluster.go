//go:build linux

package large

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/writers"
)

// The sizes. With pgbench's tables, all pages fit into the 131,072 buffers of a gigabyte. Each
// further gigabyte gets as many written and read pages.
const (
	connections  = 300
	pgbenchScale = 10
	writtenPages = 66000 // changed before each round
	readPages    = 30000 // only read, so that replay never brings them into a standby's cache
	loopWait     = 10 * time.Second
	roundTimeout = 15 * time.Minute
)

// cluster has a leader and, by default, one standby. A third member competes for the disk and the
// cores, which members do not share in real life.
type cluster struct {
	*testcluster.Cluster
	leader, standby *testcluster.Node
	mode            mode
	hasCascade      bool  // the third member streams from standby
	gigabytes       int   // of shared buffers
	longRecovery    int64 // bytes of WAL that crashLong leaves to recover
}

func newCluster(ctx context.Context, p testcluster.Programs, pgBin string, nodes, gigabytes int) (*cluster, error) {
	c := &cluster{mode: asynchronous, gigabytes: gigabytes}
	started, err := testcluster.New(ctx, testcluster.Options{Programs: p, PGBin: pgBin, Nodes: nodes, Config: c.config})
	if err != nil {
		return nil, err
	}
	c.Cluster = started
	return c, nil
}

func (c *cluster) config(members *testcluster.Cluster, n *testcluster.Node) (map[string]any, error) {
	cfg, err := testcluster.BaseConfig(members, n)
	if err != nil {
		return nil, err
	}
	testcluster.Set(cfg, "postgresql.parameters.shared_buffers", fmt.Sprint(c.gigabytes, "GB"))
	for name, value := range map[string]string{
		"max_connections": strconv.Itoa(connections + 50), "log_checkpoints": "on", "max_wal_size": "16GB",
	} {
		testcluster.Set(cfg, "bootstrap.dcs.postgresql.parameters."+name, value)
	}
	return cfg, nil
}

// fill starts the first member, gives it the data, and then starts the others.
func (c *cluster) fill(ctx context.Context) (err error) {
	ctx, cancel := harness.WithTimeout(ctx, roundTimeout)
	defer cancel()
	if err := c.Nodes[0].Start(); err != nil {
		return err
	}
	if c.leader, err = c.WaitLeader(ctx); err != nil {
		return err
	}
	if _, err := c.runPgbench(ctx, "-i", "-I", "dtGvp", "-s", strconv.Itoa(pgbenchScale)); err != nil {
		return err
	}
	const pageForEachRow = "create table %s with (fillfactor = 10) as " +
		"select 0 as n, repeat('x', 500) as filler from generate_series(1, %d)"
	if err := c.exec(ctx, writers.DDL, "create extension pg_buffercache", "create extension pg_prewarm",
		fmt.Sprintf(pageForEachRow, "written", c.gigabytes*writtenPages),
		fmt.Sprintf(pageForEachRow, "read", c.gigabytes*readPages),
		"vacuum (freeze, analyze)", "checkpoint"); err != nil {
		return err
	}
	for _, n := range c.Nodes[1:] {
		if err := n.Start(); err != nil {
			return err
		}
	}
	return c.waitStreaming(ctx)
}

// exec runs statements on the leader.
func (c *cluster) exec(ctx context.Context, statements ...string) error {
	for _, sql := range statements {
		if _, err := c.SQL(ctx, c.leader, sql); err != nil {
			return fmt.Errorf("%s: %w", sql, err)
		}
	}
	return nil
}

// await waits until a query on the leader returns true.
func (c *cluster) await(ctx context.Context, what, query string) error {
	return c.awaitOn(ctx, c.leader, what, query)
}

func (c *cluster) awaitOn(ctx context.Context, n *testcluster.Node, what, query string) error {
	return testcluster.Await(ctx, what, func(ctx context.Context) error {
		rows, err := c.SQL(ctx, n, query)
		if err == nil && (len(rows) != 1 || rows[0][0] != "true") {
			err = fmt.Errorf("%s returns %v", query, rows)
		}
		return err
	})
}

// waitStreaming waits until the standbys stream, and records who is who.
func (c *cluster) waitStreaming(ctx context.Context) (err error) {
	if c.leader, err = c.awaitStandbys(ctx); err != nil {
		return err
	}
	if c.standby = c.leader.Others()[0]; c.hasCascade {
		return c.arrangeCascade(ctx)
	}
	return nil
}

// settle sets the mode, and waits until the agents know that the standby could take over.
func (c *cluster) settle(ctx context.Context, m mode) error {
	setting, state := "on", "sync"
	switch m {
	case asynchronous:
		setting, state = "off", "async"
	case quorum:
		setting, state = "quorum", "quorum"
	}
	if c.mode != m {
		change := map[string]any{"synchronous_mode": setting, "synchronous_mode_strict": m.isStrict()}
		if err := c.PatchConfig(ctx, change); err != nil {
			return err
		}
		c.mode = m
	}
	// Of two standbys, one may stay asynchronous, and "async" sorts before the other states.
	query := "select max(sync_state) = '" + state + "' from pg_stat_replication"
	if err := c.await(ctx, string(m)+" replication", query); err != nil {
		return err
	}
	return testcluster.Await(ctx, "the standby's agent", func(ctx context.Context) error {
		for _, n := range c.leader.Others() {
			if (n == c.standby || !c.hasCascade) && n.HealthStatus(ctx, "/"+state) == http.StatusOK {
				c.standby = n
				return nil
			}
		}
		return fmt.Errorf("no standby answers GET /%s with 200", state)
	})
}

// useBuffers makes the leader's buffers hot and dirty, and lets the standby replay that.
func (c *cluster) useBuffers(ctx context.Context) error {
	if err := c.exec(ctx, "truncate bench, pgbench_history", "checkpoint",
		"select pg_prewarm(t) from unnest('{read,pgbench_accounts,pgbench_accounts_pkey}'::regclass[]) t, "+
			"generate_series(1, 3)",
		"select pg_prewarm('written')", "update written set n = n + 1"); err != nil {
		return err
	}
	return c.awaitReplay(ctx)
}

func (c *cluster) awaitReplay(ctx context.Context) error {
	const replayed = "select pg_current_wal_lsn() - min(replay_lsn) < 1e5 from pg_stat_replication"
	return c.await(ctx, "the standby's replay", replayed)
}

// startSpreadCheckpoint returns while the leader runs a spread checkpoint, as a busy server does
// most of the time. A round is too short for checkpoint_timeout, so a backup requests the
// checkpoint, which goes on when that backup is aborted.
func (c *cluster) startSpreadCheckpoint(ctx context.Context) error {
	conn, err := c.connect(ctx, c.leader)
	if err != nil {
		return err
	}
	defer conn.Close(context.WithoutCancel(ctx))
	session, start := conn.PgConn(), "select pg_backup_start('bench', fast => false)"
	if strings.HasPrefix(session.ParameterStatus("server_version"), "14.") {
		start = "select pg_start_backup('bench', fast => false, exclusive => false)"
	}
	backup := session.Exec(ctx, start)
	err = c.await(ctx, "a spread checkpoint", fmt.Sprintf("select pg_terminate_backend(pid) from pg_stat_activity "+
		"where pid = %d and wait_event = 'CheckpointDone'", session.PID()))
	if ended := backup.Close(); err != nil { // otherwise it only says that the session was terminated
		return errors.Join(err, ended)
	}
	return nil
}

// writeWAL writes longRecovery bytes of WAL, at the pace of the standby's replay. The rows are
// dropped again, so that the cache and the disk stay as in the other rounds.
func (c *cluster) writeWAL(ctx context.Context) error {
	const rows, rowSize = 100_000, 500 // a row's record is a little longer
	batch := fmt.Sprintf("insert into ballast select repeat('x', %d) from generate_series(1, %d)", rowSize, rows)
	for written := int64(0); written < c.longRecovery; written += rows * rowSize {
		if err := c.exec(ctx, "create table ballast (filler text)", batch, "drop table ballast"); err != nil {
			return err
		}
		if err := c.awaitReplay(ctx); err != nil {
			return err
		}
	}
	return nil
}

// walSinceRedo is how many bytes a crash recovery of the leader would replay now.
func (c *cluster) walSinceRedo(ctx context.Context) (int64, error) {
	rows, err := c.SQL(ctx, c.leader, "select (pg_current_wal_lsn() - redo_lsn)::int8 from pg_control_checkpoint()")
	if err != nil {
		return 0, fmt.Errorf("measure the WAL since the last checkpoint: %w", err)
	}
	return strconv.ParseInt(rows[0][0], 10, 64)
}

// buffers describes a server's cache. A page is a file's number and a block's, in one integer.
type buffers struct {
	all, hot []int64 // a hot page was used more than once
	dirty    int
}

func (c *cluster) readBuffers(ctx context.Context, n *testcluster.Node) (b buffers, err error) {
	conn, err := c.connect(ctx, n)
	if err != nil {
		return b, err
	}
	defer conn.Close(context.WithoutCancel(ctx))
	const query = `select array_agg(page), array_agg(page) filter (where usagecount > 1),
		count(*) filter (where isdirty)
		from (select relfilenode::int8 << 32 | relblocknumber as page, usagecount, isdirty
		from pg_buffercache where relforknumber = 0) pages`
	if err := conn.QueryRow(ctx, query).Scan(&b.all, &b.hot, &b.dirty); err != nil {
		return b, fmt.Errorf("read the buffers of %s: %w", n.Name, err)
	}
	return b, nil
}

// shareOf returns which share of the pages is in b.
func (b buffers) shareOf(pages []int64) float64 {
	cached, found := make(map[int64]bool, len(b.all)), 0
	for _, page := range b.all {
		cached[page] = true
	}
	for _, page := range pages {
		if cached[page] {
			found++
		}
	}
	return float64(found) / float64(len(pages))
}

func (c *cluster) connect(ctx context.Context, n *testcluster.Node) (*pgx.Conn, error) {
	cfg, err := c.ConnConfig(n, "postgres")
	if err != nil {
		return nil, err
	}
	cfg.ConnectTimeout = 0 // hundreds of clients may be logging in; ctx has the limit
	return pgx.ConnectConfig(ctx, cfg)
}

func (c *cluster) acceptsConnections(ctx context.Context, n *testcluster.Node) bool {
	conn, err := c.connect(ctx, n)
	return err == nil && conn.Close(ctx) == nil
}
