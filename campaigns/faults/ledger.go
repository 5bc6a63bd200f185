//go:build linux

package faults

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/writers"
)

// ledger holds every row that a cluster has acknowledged in all its rounds, with its server and
// timeline.
type ledger struct {
	epoch          time.Time
	acks           []writers.Ack
	missing        map[writers.Row]bool // rows that were found to be lost in earlier rounds
	overtakenCount int                  // overtaken commits of earlier rounds
	log            *ackLog
}

// rowNumbersPerRound is how many row numbers a client may use in a round.
const rowNumbersPerRound = 1_000_000

// startClients starts the clients of a round. One more client works on each host that will be cut
// off.
func (l *ledger) startClients(ctx context.Context, s *cluster, r round, slower int) (*writers.Workload, error) {
	w, err := writers.StartWith(context.WithoutCancel(ctx), s.c, writers.Options{
		Slower: slower, First: int64(r.N) * rowNumbersPerRound, Epoch: l.epoch,
		Each: func(a writers.Ack) { l.log.writeAck(a, s.c.Nodes[a.Server].Name) },
	})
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
	if err := w.AwaitAcks(ctx, &w.Acks, 20); err != nil {
		w.Finish()
		return nil, err
	}
	return w, nil
}

// add records the acknowledgements of a round, and returns the new ones that prove that two servers
// acknowledged.
func (l *ledger) add(w *writers.Workload) []writers.Ack {
	l.acks = slices.Concat(l.acks, w.Acks, w.Inside)
	all := writers.Overtaken(l.acks)
	fresh := all[min(l.overtakenCount, len(all)):]
	l.overtakenCount = len(all)
	return fresh
}

// newlyLost lists the acknowledged rows, of this round or an earlier one, that the leader lacks for
// the first time.
func (l *ledger) newlyLost(
	ctx context.Context, c *testcluster.Cluster, leader *testcluster.Node,
) (lost []writers.Ack, err error) {
	present, err := writers.Present(ctx, c, leader)
	if err != nil {
		return nil, err
	}
	l.log.writeRows(leader.Name, present)
	for _, a := range writers.Lost(l.acks, present) {
		if row := (writers.Row{Writer: a.Writer, N: a.N}); !l.missing[row] {
			l.missing[row] = true
			lost = append(lost, a)
		}
	}
	return lost, nil
}

// errRowsDiffer says that the members do not have the same rows.
var errRowsDiffer = errors.New("a standby streams and has other rows than its leader")

// checkStandbyRows checks that each standby has the same rows as the leader. A standby can stream
// and still have replayed WAL that no leader ever had. The clients must have finished.
func (l *ledger) checkStandbyRows(ctx context.Context, c *testcluster.Cluster, leader *testcluster.Node) error {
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
		if err := waitReplayed(ctx, c, n, end[0][0]); err != nil {
			return err
		}
		got, err := writers.Present(ctx, c, n)
		if err != nil {
			return err
		}
		if !maps.Equal(want, got) {
			return fmt.Errorf("%w: %s has %d, %s has %d", errRowsDiffer, n.Name, len(got), leader.Name, len(want))
		}
	}
	return nil
}

// waitReplayed waits until a standby has replayed the WAL up to lsn.
func waitReplayed(ctx context.Context, c *testcluster.Cluster, n *testcluster.Node, lsn string) error {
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
			return fmt.Errorf("%w: %s does not replay up to %s %w: %s", errRowsDiffer, n.Name, lsn, err, last)
		}
	}
}
