//go:build linux

package fault

import (
	"context"
	"fmt"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// Switchover hands over to the next node.
func Switchover(ctx context.Context, leader *testcluster.Node) error {
	return leader.Cluster().Switchover(ctx, leader, leader.Others()[0])
}

// Restart restarts the primary in place.
func Restart(ctx context.Context, leader *testcluster.Node) error {
	return ctl(ctx, leader.Cluster(), "restart", "--force", leader.Cluster().Scope, leader.Name)
}

// RollingRestart restarts all members.
func RollingRestart(ctx context.Context, leader *testcluster.Node) error {
	return ctl(ctx, leader.Cluster(), "restart", "--force", "--rolling", leader.Cluster().Scope)
}

// OrderlyStop shuts the leader's agent down, and starts it again when another leads.
func OrderlyStop(ctx context.Context, leader *testcluster.Node) error {
	return AgentStopped.During(ctx, leader, AwaitSuccessor)
}

func ctl(ctx context.Context, c *testcluster.Cluster, args ...string) error {
	out, code, err := c.Ctl(ctx, args...)
	if err == nil && code != 0 {
		err = fmt.Errorf("tanistctl %v: exit code %d: %s", args, code, out)
	}
	return err
}
