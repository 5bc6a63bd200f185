//go:build linux

package setups

import (
	"context"
	"fmt"
	"time"
)

// soakSubscriber is a subscription that can be set up from scratch, as the guides demand after a
// restore or an upgrade. The methods of a nil one do nothing.
type soakSubscriber struct {
	subscription
	c    *soakCluster
	slot string
}

func (sub *soakSubscriber) startServer(ctx context.Context) error {
	if sub == nil {
		return nil
	}
	return runSteps(ctx, sub.subscription.startServer, sub.exec(ledgerTable),
		sub.c.sql("create publication rows for table bench"))
}

func (sub *soakSubscriber) exec(statement string) step {
	return func(ctx context.Context) error {
		_, err := sub.conn.Exec(ctx, statement)
		return err
	}
}

func (sub *soakSubscriber) setSlot(value string) step {
	set := sub.c.ctlOnce("edit-config", "--force", "-s", "slots."+sub.slot+"="+value)
	return sub.c.awaiting("the subscriber's slot to be configured", set)
}

func (sub *soakSubscriber) subscribe(ctx context.Context) error {
	if sub == nil {
		return nil
	}
	c := sub.c
	sub.slot = fmt.Sprintf("%s%08x", subscriberSlot, c.random.Uint32())
	exists := func(ctx context.Context) error {
		const query = "select confirmed_flush_lsn is not null from pg_replication_slots where slot_name = '%s'"
		return c.primary().expectValue(ctx, "true", query, sub.slot)
	}
	err := runSteps(ctx, sub.setSlot("{type: logical, database: postgres, plugin: pgoutput}"),
		// A prepared transaction holds up the creation of a slot.
		c.awaiting("the subscriber's slot", sequence(c.checkLeader, c.commitPrepared, exists)),
		sub.exec(fmt.Sprintf(`create subscription rows connection 'dbname=postgres %s' publication rows
			with (create_slot = false, copy_data = false, slot_name = '%s')`, c.consumerDSN(), sub.slot)))
	sub.since, sub.waitsForStandbys = c.ledger.Since(), c.postgres.Major >= 17
	return err
}

func (sub *soakSubscriber) unsubscribe(ctx context.Context) error {
	if sub == nil {
		return nil
	}
	return runSteps(ctx, sub.exec("alter subscription rows disable"),
		sub.exec("alter subscription rows set (slot_name = none)"), sub.exec("drop subscription rows"),
		sub.setSlot("null"))
}

func (sub *soakSubscriber) awaitRows(ctx context.Context) error {
	c := sub.c
	if c.round.isDisturbed {
		c.turn.lostHost = c.turn.leader // hasAllRows then allows what a failover may cost
		// A subscriber that is ahead of the new primary skips rows until the WAL has passed it.
		if err := c.sql("select pg_switch_wal()")(ctx); err != nil {
			return err
		}
		defer func(now time.Duration) { sub.since = now }(c.ledger.Since())
	}
	return c.awaiting("the subscriber to have all rows", sub.hasAllRows)(ctx)
}

// resubscribing wraps an operation that breaks logical replication.
func resubscribing(play soakAction) soakAction {
	return func(c *soakCluster, ctx context.Context) error {
		return runSteps(ctx, c.subscriber.unsubscribe,
			func(ctx context.Context) error { return play(c, ctx) }, c.catchUp, c.subscriber.subscribe)
	}
}
