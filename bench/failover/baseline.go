//go:build linux

package failover

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/procs"
)

// baselineRetry replaces the agent, which wakes a standby when its primary is back.
const baselineRetry = "wal_retrieve_retry_interval = 100"

// stopAgentsOnly stops the agents in maintenance mode, so their servers keep running with the same
// settings. From then on only the functions in this file manage the servers. They add no delay,
// which makes them the baseline for the agents.
func stopAgentsOnly(ctx context.Context, c *testcluster.Cluster) error {
	if out, code, err := c.Ctl(ctx, "pause", "--wait"); err != nil || code != 0 {
		return fmt.Errorf("tanistctl pause: %d, %w: %s", code, err, out)
	}
	for _, n := range c.Nodes {
		if err := n.Stop(ctx); err != nil {
			return err
		}
		if _, ok := n.Postmaster(); !ok {
			return errors.New("the server of " + n.Name + " has ended with its agent")
		}
		if err := n.Exec(ctx, "alter system set "+baselineRetry, "select pg_reload_conf()"); err != nil {
			return err
		}
	}
	_, err := c.WaitStreaming(ctx)
	return err
}

// baselineSwitchover stops the primary, promotes a standby, and makes the other servers follow it.
// After a clean shutdown, every streaming standby has confirmed all of the primary's WAL.
func baselineSwitchover(ctx context.Context, s *scenario) error {
	cfg, err := s.c.ConnConfig(s.candidate, "postgres")
	if err != nil {
		return err
	}
	conn, err := pgx.ConnectConfig(ctx, cfg)
	if err != nil {
		return err
	}
	defer conn.Close(context.WithoutCancel(ctx))
	startup, err := startupProcess(ctx, conn)
	if err != nil {
		return err
	}
	defer startup.Release()
	s.markFault()
	if err := s.leader.SignalServer(syscall.SIGINT); err != nil {
		return err
	}
	hasEnded := func() bool { _, runs := s.leader.Postmaster(); return !runs }
	if err := pollFast(ctx, "the server of "+s.leader.Name+" did not end", hasEnded); err != nil {
		return err
	}
	ended, again := s.w.Since(), 2*time.Millisecond
	if _, err := conn.Exec(ctx, "select pg_promote(false)"); err != nil {
		return err
	}
	if err := pollFast(ctx, s.candidate.Name+" took no writes", func() bool {
		// a standby that has just lost its stream can sleep through the request: repeat it
		if s.w.Since()-ended > again {
			_ = startup.Signal(syscall.SIGUSR2)
			again *= 2
		}
		return s.w.Newest() > ended
	}); err != nil {
		return err
	}
	for _, n := range s.candidate.Others() {
		if err := followPrimary(n, s.candidate); err != nil {
			return err
		}
	}
	return waitRecovered(ctx, s)
}

// startupProcess finds the process that replays WAL on a standby.
func startupProcess(ctx context.Context, conn *pgx.Conn) (*os.Process, error) {
	var pid int
	const query = "select pid from pg_stat_activity where backend_type = 'startup'"
	if err := conn.QueryRow(ctx, query).Scan(&pid); err != nil {
		return nil, fmt.Errorf("find the startup process: %w", err)
	}
	return os.FindProcess(pid)
}

// followPrimary makes a server a standby of the new primary, and starts it if it does not run.
func followPrimary(n, primary *testcluster.Node) error {
	// These settings override those that the agent left behind.
	text := fmt.Sprintf("primary_conninfo = 'host=%s port=%d user=replicator application_name=%s'\n"+
		"primary_slot_name = ''\n%s\n",
		primary.Host, primary.PGPort, n.Name, baselineRetry)
	if err := os.WriteFile(filepath.Join(n.DataDir, "postgresql.auto.conf"), []byte(text), 0o600); err != nil {
		return err
	}
	if _, runs := n.Postmaster(); runs {
		return n.SignalServer(syscall.SIGHUP)
	}
	if err := os.WriteFile(filepath.Join(n.DataDir, "standby.signal"), nil, 0o644); err != nil {
		return err
	}
	return n.StartServer()
}

// baselineRestart kills the postmaster, and restarts the server as soon as all its processes are
// gone.
func baselineRestart(ctx context.Context, s *scenario) error {
	s.markFault()
	if err := s.leader.KillPostmaster(); err != nil {
		return err
	}
	if err := procs.Kill(ctx, procs.InDir(s.leader.DataDir)); err != nil {
		return err
	}
	// Depending on its parent, the dead postmaster may not have been reaped yet. A new one would
	// then consider it alive.
	locks, _ := filepath.Glob(filepath.Join(s.leader.SocketDir, ".s.PGSQL.*.lock"))
	for _, lock := range append(locks, filepath.Join(s.leader.DataDir, "postmaster.pid")) {
		if err := os.Remove(lock); err != nil {
			return err
		}
	}
	if err := s.leader.StartServer(); err != nil {
		return err
	}
	return waitRecovered(ctx, s)
}
