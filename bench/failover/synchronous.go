//go:build linux

package failover

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// replicationMode holds the settings of synchronous replication.
type replicationMode struct{ sync, strict bool }

// setReplicationMode changes the mode. When it leaves synchronous mode, it waits until commits no
// longer wait for a standby.
func (b *bench) setReplicationMode(ctx context.Context, leader *testcluster.Node, m replicationMode) error {
	if b.mode == m {
		return nil
	}
	patch := map[string]any{"synchronous_mode": m.sync, "synchronous_mode_strict": m.strict}
	if err := b.c.PatchConfig(ctx, patch); err != nil {
		return err
	}
	b.mode = m
	for ticks := time.Tick(100 * time.Millisecond); ctx.Err() == nil; <-ticks {
		rows, err := b.c.SQL(ctx, leader, "show synchronous_standby_names")
		if m.sync || err == nil && rows[0][0] == "" {
			return nil
		}
	}
	return fmt.Errorf("wait for the end of synchronous mode: %w", context.Cause(ctx))
}

// successor is the standby that a switchover names. In synchronous mode it waits until commits wait
// for a standby, and returns that one.
//
// Without agents, it sets the synchronous standby itself. A server that the script promotes waits
// for no standby until the next round. Outside strict mode, a new leader does the same until a
// standby has caught up.
func (b *bench) successor(ctx context.Context, leader *testcluster.Node) (*testcluster.Node, error) {
	next := leader.Others()[0]
	if !b.mode.sync {
		return next, nil
	}
	if b.side == sideBaseline {
		setNames := "alter system set synchronous_standby_names = '" + next.Name + "'"
		if err := leader.Exec(ctx, setNames, "select pg_reload_conf()"); err != nil {
			return nil, err
		}
	}
	for ticks := time.Tick(100 * time.Millisecond); ctx.Err() == nil; <-ticks {
		rows, _ := b.c.SQL(ctx, leader, "select application_name from pg_stat_replication where sync_state = 'sync'")
		for _, n := range b.c.Nodes {
			isSync := len(rows) == 1 && rows[0][0] == n.Name
			if isSync && (b.side == sideBaseline || n.HealthStatus(ctx, "/sync") == http.StatusOK) {
				return n, nil
			}
		}
	}
	return nil, fmt.Errorf("wait for a synchronous standby: %w", context.Cause(ctx))
}
