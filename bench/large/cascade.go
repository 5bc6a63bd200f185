//go:build linux

package large

import (
	"context"
	"errors"
	"fmt"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// arrangeCascade lets the third member stream from the present standby.
func (c *cluster) arrangeCascade(ctx context.Context) error {
	last := c.leader.Others()[1]
	for _, n := range c.Nodes {
		cfg, err := c.config(c.Cluster, n)
		if err != nil {
			return err
		}
		if n == last {
			testcluster.Set(cfg, "tags.replicatefrom", c.standby.Name)
		}
		if err := errors.Join(n.WriteConfig(cfg), n.Reload()); err != nil {
			return fmt.Errorf("set the tags of %s: %w", n.Name, err)
		}
	}
	return c.awaitOn(ctx, c.standby, "the cascade", "select state = 'streaming' from pg_stat_replication")
}

// awaitStandbys returns the leader when all other members stream, from whichever upstream.
func (c *cluster) awaitStandbys(ctx context.Context) (*testcluster.Node, error) {
	if !c.hasCascade {
		return c.WaitStreaming(ctx)
	}
	const query = "select not pg_is_in_recovery() or " +
		"exists (select from pg_stat_wal_receiver where status = 'streaming')"
	for _, n := range c.Nodes {
		if err := c.awaitOn(ctx, n, "the stream of "+n.Name, query); err != nil {
			return nil, err
		}
	}
	return c.WaitLeader(ctx)
}
