//go:build linux

package e2e

import (
	"context"
	"strings"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// TestBackendIsKilled kills one backend, as the kernel does when memory runs out. The postmaster
// survives, disconnects all clients, and reinitializes on the same data. loop_wait is two hours and
// the test sends no health checks, which would trigger an observation. So the agents can notice the
// crash only through an event.
//
//evidence:c11
func TestBackendIsKilled(t *testing.T) {
	t.Parallel()
	slowLoop := map[string]any{"ttl": 36000, "loop_wait": 7200, "retry_timeout": 10}
	c := startCluster(t, testcluster.Options{Nodes: 2, Dynamic: slowLoop})
	leader := c.awaitHealthy()
	for _, role := range []struct {
		name, section string
		node          *testcluster.Node
	}{
		{"of the primary", "leader", leader},
		{"of a standby", "follow", c.standby(leader)},
	} {
		t.Run(role.name, func(t *testing.T) {
			sub := *c
			sub.t = t
			n, seen := role.node, len(role.node.Log())
			before, _ := n.Postmaster()
			// The postmaster waits five seconds for a stopped backend to exit.
			sub.must(syscall.Kill(sub.backendPID(n), syscall.SIGSTOP))
			sub.must(syscall.Kill(sub.backendPID(n), syscall.SIGKILL))
			eventually(t, n.Name+" sees that its server reinitializes, and that it is back", func() (bool, string) {
				fresh := n.Log()[seen:]
				_, then, away := strings.Cut(fresh, "rule="+role.section+".not-ready")
				return away && strings.Contains(then, "rule="+role.section+".idle"), fresh
			})
			if after, ok := n.Postmaster(); !ok || after != before {
				t.Errorf("the postmaster was %d, and is %d (%v)", before, after, ok)
			}
		})
	}
	if now := c.awaitHealthy(); now != leader {
		t.Errorf("%s led, %s leads", leader.Name, now.Name)
	}
}

// backendPID opens a connection that lasts until the test ends, and returns the PID of its backend.
func (c *cluster) backendPID(n *testcluster.Node) (pid int) {
	c.t.Helper()
	cfg, err := c.ConnConfig(n, "postgres")
	c.must(err)
	ctx, cancel := c.ctx()
	defer cancel()
	conn, err := pgx.ConnectConfig(ctx, cfg)
	c.must(err)
	c.t.Cleanup(func() { _ = conn.Close(context.WithoutCancel(ctx)) })
	c.must(conn.QueryRow(ctx, "select pg_backend_pid()").Scan(&pid))
	return pid
}
