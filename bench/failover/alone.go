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

// dismissAgents ends the agents in maintenance mode, in which they leave their servers alone. What
// is left are the same servers with the same settings, and nobody who looks after them but the
// script below, which wastes no time: agents are measured by it.
func dismissAgents(ctx context.Context, c *testcluster.Cluster) error {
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
	}
	_, err := c.WaitStreaming(ctx)
	return err
}

// ownHandOver stops the primary, promotes a standby, and lets the others follow it. A server that
// ends in order has sent its whole log to each standby that streams, and has heard that it is
// there.
func ownHandOver(ctx context.Context, s *scene) error {
	cfg, err := s.c.ConnConfig(s.other, "postgres")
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
	s.begin()
	if err := s.leader.SignalServer(syscall.SIGINT); err != nil {
		return err
	}
	if err := soon(ctx, "the server of "+s.leader.Name+" did not end", func() bool { _, runs := s.leader.Postmaster(); return !runs }); err != nil {
		return err
	}
	ended, again := s.w.Since(), 2*time.Millisecond
	if _, err := conn.Exec(ctx, "select pg_promote(false)"); err != nil {
		return err
	}
	if err := soon(ctx, s.other.Name+" took no writes", func() bool {
		// a standby that has just lost its stream can sleep through the request: repeat it
		if s.w.Since()-ended > again {
			_ = startup.Signal(syscall.SIGUSR2)
			again *= 2
		}
		return s.w.Newest() > ended
	}); err != nil {
		return err
	}
	for _, n := range s.c.Nodes {
		if n == s.other {
			continue
		}
		if err := follow(n, s.other); err != nil {
			return err
		}
	}
	return healthy(ctx, s)
}

// startupProcess finds the process that replays WAL on a standby.
func startupProcess(ctx context.Context, conn *pgx.Conn) (*os.Process, error) {
	var pid int
	if err := conn.QueryRow(ctx, "select pid from pg_stat_activity where backend_type = 'startup'").Scan(&pid); err != nil {
		return nil, fmt.Errorf("find the startup process: %w", err)
	}
	return os.FindProcess(pid)
}

// follow makes a server a standby of the new primary, and starts it if it does not run.
func follow(n, primary *testcluster.Node) error {
	// These settings count before those that the agent has left behind.
	text := fmt.Sprintf("primary_conninfo = 'host=%s port=%d user=replicator application_name=%s'\nprimary_slot_name = ''\nwal_retrieve_retry_interval = 100\n",
		primary.Host, primary.PGPort, n.Name)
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

// ownRestart starts a server again whose postmaster was killed, as soon as nothing is left of it.
func ownRestart(ctx context.Context, s *scene) error {
	s.begin()
	if err := s.leader.KillPostmaster(); err != nil {
		return err
	}
	if err := procs.Kill(ctx, procs.InDir(s.leader.DataDir)); err != nil {
		return err
	}
	// The dead postmaster may not have been reaped yet, which depends on who became its parent. A
	// start would take it for alive.
	locks, _ := filepath.Glob(filepath.Join(s.leader.SocketDir, ".s.PGSQL.*.lock"))
	for _, lock := range append(locks, filepath.Join(s.leader.DataDir, "postmaster.pid")) {
		if err := os.Remove(lock); err != nil {
			return err
		}
	}
	if err := s.leader.StartServer(); err != nil {
		return err
	}
	return healthy(ctx, s)
}
