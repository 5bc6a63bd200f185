//go:build linux

package e2e

import (
	"context"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/judge"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/writers"
)

// ledger is the judge's ledger with one client, which knows all hosts.
type ledger struct {
	*judge.Ledger
	c *cluster
}

// startWriters starts a new ledger's clients, until the test ends.
func (c *cluster) startWriters(leader *testcluster.Node, o writers.Options) *judge.Ledger {
	c.t.Helper()
	ctx, cancel := c.ctx()
	defer cancel()
	l, err := judge.NewLedger(ctx, leader)
	c.must(err)
	c.must(l.Start(c.t.Context(), o))
	c.t.Cleanup(l.Finish)
	return l
}

// startLedger begins to write, a row every 20 ms.
func (c *cluster) startLedger(leader *testcluster.Node) *ledger {
	c.t.Helper()
	cfg, err := c.ConnConfigAll("postgres")
	c.must(err)
	a := writers.Application{Config: &cfg.Config, Clients: 1, Interval: 20 * time.Millisecond, Timeout: 5 * time.Second}
	return &ledger{c.startWriters(leader, writers.Options{Only: &a}), c}
}

// awaitProgress waits until rows are acknowledged again.
func (l *ledger) awaitProgress() {
	l.c.t.Helper()
	l.c.mustDo(func(ctx context.Context) error { return l.AwaitAcks(ctx, &l.Acks, len(l.All())+11) })
}

// longestGap is the longest time between two acknowledgements.
func (l *ledger) longestGap() time.Duration {
	return writers.Longest(writers.Outages(l.All(), 0, l.Newest(), 0))
}

// lost ends the writer and lists the acknowledged rows that a node does not have.
func (l *ledger) lost(n *testcluster.Node) []writers.Ack {
	l.c.t.Helper()
	l.Finish()
	ctx, cancel := l.c.ctx()
	defer cancel()
	losses, err := l.Settle(ctx, n, nil)
	l.c.must(err)
	return losses.Lost
}
