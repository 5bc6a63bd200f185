//go:build linux

package routetest

import (
	"context"
	"fmt"
	"slices"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// Operation is a planned stop of a healthy cluster's leader. It returns when all agents run again.
type Operation func(ctx context.Context, c *testcluster.Cluster, leader *testcluster.Node) error

// Switchover hands over to the next node.
func Switchover(ctx context.Context, c *testcluster.Cluster, leader *testcluster.Node) error {
	return c.Switchover(ctx, leader, c.Nodes[(slices.Index(c.Nodes, leader)+1)%len(c.Nodes)])
}

// Restart restarts the primary in place.
func Restart(ctx context.Context, c *testcluster.Cluster, leader *testcluster.Node) error {
	return ctl(ctx, c, "restart", "--force", c.Scope, leader.Name)
}

// RollingRestart restarts all members.
func RollingRestart(ctx context.Context, c *testcluster.Cluster, _ *testcluster.Node) error {
	return ctl(ctx, c, "restart", "--force", "--rolling", c.Scope)
}

// OrderlyStop shuts the leader's agent down, and starts it again when another leads.
func OrderlyStop(ctx context.Context, c *testcluster.Cluster, leader *testcluster.Node) error {
	if err := leader.Stop(ctx); err != nil {
		return err
	}
	if _, err := c.WaitLeader(ctx, leader); err != nil {
		return err
	}
	return leader.Start()
}

func ctl(ctx context.Context, c *testcluster.Cluster, args ...string) error {
	out, code, err := c.Ctl(ctx, args...)
	if err == nil && code != 0 {
		err = fmt.Errorf("tanistctl %v: exit code %d: %s", args, code, out)
	}
	return err
}
