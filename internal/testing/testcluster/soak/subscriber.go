//go:build linux

package soak

import (
	"context"
	"fmt"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/testcluster/setups"
)

// subscriber is a subscription that can be set up from scratch, as the guides demand after a
// restore or an upgrade. The methods of a nil one do nothing.
type subscriber struct {
	setups.Subscription
	c    *cluster
	slot string
}

func (sub *subscriber) startServer(ctx context.Context) error {
	if sub == nil {
		return nil
	}
	return runSteps(ctx, sub.Subscription.StartServer, sub.exec(ledgerTable),
		sub.c.sql("create publication rows for table bench"))
}

func (sub *subscriber) exec(statement string) step {
	return func(ctx context.Context) error {
		_, err := sub.Conn.Exec(ctx, statement)
		return err
	}
}

func (sub *subscriber) setSlot(value string) step {
	set := sub.c.ctlOnce("edit-config", "--force", "-s", "slots."+sub.slot+"="+value)
	return sub.c.awaiting("the subscriber's slot to be configured", set)
}

func (sub *subscriber) subscribe(ctx context.Context) error {
	if sub == nil {
		return nil
	}
	c := sub.c
	sub.slot = fmt.Sprintf("subscriber%08x", c.random.Uint32())
	exists := func(ctx context.Context) error {
		const query = "select confirmed_flush_lsn is not null from pg_replication_slots where slot_name = '%s'"
		return c.Primary().ExpectValue(ctx, "true", query, sub.slot)
	}
	err := runSteps(ctx, sub.setSlot("{type: logical, database: postgres, plugin: pgoutput}"),
		// A prepared transaction holds up the creation of a slot.
		c.awaiting("the subscriber's slot", sequence(c.checkLeader, c.commitPrepared, exists)),
		sub.exec(fmt.Sprintf(`create subscription rows connection 'dbname=postgres %s' publication rows
			with (create_slot = false, copy_data = false, slot_name = '%s')`, c.ConsumerDSN(), sub.slot)))
	sub.Since, sub.WaitsForStandbys = c.Ledger.Since(), c.Postgres.Major >= 17
	return err
}

func (sub *subscriber) unsubscribe(ctx context.Context) error {
	if sub == nil {
		return nil
	}
	return runSteps(ctx, sub.exec("alter subscription rows disable"),
		sub.exec("alter subscription rows set (slot_name = none)"), sub.exec("drop subscription rows"),
		sub.setSlot("null"))
}

func (sub *subscriber) awaitRows(ctx context.Context) error {
	c := sub.c
	if c.round.isDisturbed {
		c.Turn.LostHost = c.Turn.Leader // hasAllRows then allows what a failover may cost
		// A subscriber that is ahead of the new primary skips rows until the WAL has passed it.
		if err := c.sql("select pg_switch_wal()")(ctx); err != nil {
			return err
		}
		defer func(now time.Duration) { sub.Since = now }(c.Ledger.Since())
	}
	return c.awaiting("the subscriber to have all rows", sub.HasAllRows)(ctx)
}

// resubscribing wraps an operation that breaks logical replication.
func resubscribing(play action) action {
	return func(c *cluster, ctx context.Context) error {
		return runSteps(ctx, c.subscriber.unsubscribe,
			func(ctx context.Context) error { return play(c, ctx) }, c.catchUp, c.subscriber.subscribe)
	}
}
