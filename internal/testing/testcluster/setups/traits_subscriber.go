//go:build linux

package setups

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/tanist-ha/tanist/internal/testing/testcluster/writers"
)

const subscriberSlot = "subscriber"

// subscription is a server outside the cluster that subscribes to the clients' table.
type subscription struct {
	s                *setup
	conn             *pgx.Conn
	since            time.Duration // it gets the rows that were sent later
	judged           int           // how many of the kept rows need no more checking
	waitsForStandbys bool          // its slot has the failover flag, so that it waits for the standbys
}

func applySubscriber(s *setup) {
	sub := &subscription{s: s}
	s.allowWarning(slowConsumerWarning)
	s.atStart(func(ctx context.Context) error { return runSteps(ctx, sub.startServer, sub.publish) })
	s.checkLogicalSlot(subscriberSlot, nil)
	s.atStart(sub.subscribe)
	s.check(Rows, "the subscriber to have all rows", sub.hasAllRows)
}

func (sub *subscription) startServer(ctx context.Context) error {
	s := sub.s
	dir, err := s.MakeDir("subscriber")
	if err != nil {
		return err
	}
	data := dir + "/data"
	_, err = s.members[0].run(ctx, s.PGBin+"/initdb", "--no-sync", "--auth=trust", "--username=postgres",
		"--no-locale", "--encoding=UTF8", "-D", data)
	if err != nil {
		return err
	}
	_, _, err = s.Spawn("subscriber", s.PGBin+"/postgres", "-D", data, "-k", dir, "--listen_addresses=",
		"--shared_buffers=16MB", "--fsync=off", "--wal_retrieve_retry_interval=500ms",
		"--wal_receiver_status_interval=1s")
	if err != nil {
		return err
	}
	return s.await(ctx, "the subscriber's server", func(ctx context.Context) (err error) {
		if sub.conn, err = pgx.Connect(ctx, "port=5432 user=postgres dbname=postgres host="+dir); err == nil {
			s.cleanUp = append(s.cleanUp, func() { _ = sub.conn.Close(context.Background()) })
		}
		return err
	})
}

// publish makes the publication first: a slot that is older cannot be decoded with it.
func (sub *subscription) publish(ctx context.Context) error {
	if err := sub.s.primary().exec(ctx, "create publication rows for table bench"); err != nil {
		return err
	}
	return sub.s.patch(ctx, map[string]any{"slots": map[string]any{subscriberSlot: logicalSlot("pgoutput")}})
}

func (sub *subscription) subscribe(ctx context.Context) error {
	s := sub.s
	sub.since = s.ledger.Since()
	flag, err := s.primary().queryValue(ctx, `select coalesce(to_jsonb(s) ->> 'failover', 'false')
		from pg_replication_slots s where slot_name = '%s'`, subscriberSlot)
	if err != nil {
		return err
	}
	sub.waitsForStandbys = flag == "true"
	if _, err := sub.conn.Exec(ctx, writers.DDL); err != nil {
		return err
	}
	_, err = sub.conn.Exec(ctx, fmt.Sprintf(`create subscription rows connection 'dbname=postgres %s' publication rows
		with (create_slot = false, copy_data = false, slot_name = '%s')`, s.consumerDSN(), subscriberSlot))
	return err
}

func (sub *subscription) hasAllRows(ctx context.Context) error {
	s := sub.s
	// The guarantees allow a consumer to be ahead of the next leader, and so to skip its first
	// rows, unless it waits for a synchronous standby.
	if s.turn.lostHost != nil && !(s.synchronous && sub.waitsForStandbys && !s.turn.namedCandidate) {
		sub.judged = len(s.ledger.Kept)
	}
	rows, _ := sub.conn.Query(ctx, "select writer, n from bench") // CollectRows returns its error
	all, err := pgx.CollectRows(rows, pgx.RowToStructByPos[writers.Row])
	if err != nil {
		return err
	}
	present := map[writers.Row]bool{}
	for _, row := range all {
		present[row] = true
	}
	missing := writers.Lost(s.ledger.Kept[sub.judged:], present)
	missing = slices.DeleteFunc(missing, func(a writers.Ack) bool { return a.Sent <= sub.since })
	if len(missing) > 0 {
		return fmt.Errorf("it lacks %d, such as %+v", len(missing), missing[0])
	}
	return nil
}
