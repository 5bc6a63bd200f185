//go:build linux

package faults

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/bench/internal/harness"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/writers"
)

// ledger is everything that a cluster has acknowledged in all its rounds, each row with server and
// timeline.
type ledger struct {
	epoch   time.Time
	acks    []writers.Ack
	missing map[writers.Row]bool // rows that were found to be lost in earlier rounds
	proven  int                  // overtaken commits of earlier rounds
	log     *ackLog
}

// numbers of rows that a client may use up in a round.
const numbers = 1_000_000

// write starts the clients of a round. One more client works on each host that will be cut off.
func (l *ledger) write(ctx context.Context, s *stage, r round, slower int) (*writers.Workload, error) {
	w, err := writers.StartWith(context.WithoutCancel(ctx), s.c, writers.Options{Slower: slower, First: int64(r.N) * numbers, Epoch: l.epoch,
		Each: func(a writers.Ack) { l.log.ack(a, s.c.Nodes[a.Server].Name) }})
	if err != nil {
		return nil, err
	}
	for _, f := range r.Faults {
		if f.Kind != "host-cut" {
			continue
		}
		if err := w.AddInside(slices.Index(s.c.Nodes, s.nodeAt(f.Node))); err != nil {
			w.Finish()
			return nil, err
		}
	}
	if err := w.Answered(ctx, &w.Acks, 20); err != nil {
		w.Finish()
		return nil, err
	}
	return w, nil
}

// add takes over what the clients of a round were told, and lists the new proofs of two servers
// that acknowledged.
func (l *ledger) add(w *writers.Workload) []writers.Ack {
	l.acks = slices.Concat(l.acks, w.Acks, w.Inside)
	all := writers.Overtaken(l.acks)
	fresh := all[min(l.proven, len(all)):]
	l.proven = len(all)
	return fresh
}

// lost lists the rows that were acknowledged in this round or an earlier one, and that the leader
// lacks since this round.
func (l *ledger) lost(ctx context.Context, c *testcluster.Cluster, leader *testcluster.Node) (lost []writers.Ack, err error) {
	present, err := writers.Present(ctx, c, leader)
	if err != nil {
		return nil, err
	}
	l.log.rows(leader.Name, present)
	for _, a := range writers.Lost(l.acks, present) {
		if row := (writers.Row{Writer: a.Writer, N: a.N}); !l.missing[row] {
			l.missing[row] = true
			lost = append(lost, a)
		}
	}
	return lost, nil
}

// errOtherRows says that the members do not have the same rows.
var errOtherRows = errors.New("a standby streams and has other rows than its leader")

// same checks that each standby has the rows that the leader has: one may stream and yet have
// replayed what no leader ever had. The clients have finished.
func (l *ledger) same(ctx context.Context, c *testcluster.Cluster, leader *testcluster.Node) error {
	want, err := writers.Present(ctx, c, leader)
	if err != nil {
		return err
	}
	end, err := c.SQL(ctx, leader, "select pg_current_wal_lsn()::text")
	if err != nil {
		return err
	}
	for _, n := range c.Nodes {
		if n == leader {
			continue
		}
		if err := replayed(ctx, c, n, end[0][0]); err != nil {
			return err
		}
		got, err := writers.Present(ctx, c, n)
		if err != nil {
			return err
		}
		if !maps.Equal(want, got) {
			return fmt.Errorf("%w: %s has %d, %s has %d", errOtherRows, n.Name, len(got), leader.Name, len(want))
		}
	}
	return nil
}

// replayed waits until a standby has replayed the log up to a position.
func replayed(ctx context.Context, c *testcluster.Cluster, n *testcluster.Node, lsn string) error {
	ctx, cancel := context.WithTimeoutCause(ctx, time.Minute, errors.New("in a minute"))
	defer cancel()
	for last := ""; ; {
		rows, err := c.SQL(ctx, n, "select coalesce(pg_last_wal_replay_lsn() >= $1::text::pg_lsn, false)", lsn)
		if err == nil && rows[0][0] == "true" {
			return nil
		}
		if ctx.Err() == nil {
			last = fmt.Sprint(rows, err)
		}
		if err := harness.Sleep(ctx, 20*time.Millisecond); err != nil {
			return fmt.Errorf("%w: %s does not replay up to %s %w: %s", errOtherRows, n.Name, lsn, err, last)
		}
	}
}
