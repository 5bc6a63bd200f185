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

// Subscription is a server outside the cluster that subscribes to the clients' table.
type Subscription struct {
	Setup            *Setup
	Conn             *pgx.Conn
	Since            time.Duration // it gets the rows that were sent later
	judged           int           // how many of the kept rows need no more checking
	WaitsForStandbys bool          // its slot has the failover flag, so that it waits for the standbys
}

func applySubscriber(s *Setup) {
	sub := &Subscription{Setup: s}
	s.allowWarning(slowConsumerWarning)
	s.atStart(func(ctx context.Context) error { return RunSteps(ctx, sub.StartServer, sub.publish) })
	s.checkLogicalSlot(subscriberSlot, nil)
	s.atStart(sub.subscribe)
	s.check(Rows, "the subscriber to have all rows", sub.HasAllRows)
}

func (sub *Subscription) StartServer(ctx context.Context) error {
	s := sub.Setup
	dir, err := s.MakeDir("subscriber")
	if err != nil {
		return err
	}
	data := dir + "/data"
	_, err = s.Members[0].Output(ctx, s.PGBin+"/initdb", "--no-sync", "--auth=trust", "--username=postgres",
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
	return s.Await(ctx, "the subscriber's server", func(ctx context.Context) (err error) {
		if sub.Conn, err = pgx.Connect(ctx, "port=5432 user=postgres dbname=postgres host="+dir); err == nil {
			s.CleanUp = append(s.CleanUp, func() { _ = sub.Conn.Close(context.Background()) })
		}
		return err
	})
}

// publish makes the publication first: a slot that is older cannot be decoded with it.
func (sub *Subscription) publish(ctx context.Context) error {
	if err := sub.Setup.Primary().Execute(ctx, "create publication rows for table bench"); err != nil {
		return err
	}
	return sub.Setup.Patch(ctx, map[string]any{"slots": map[string]any{subscriberSlot: logicalSlot("pgoutput")}})
}

func (sub *Subscription) subscribe(ctx context.Context) error {
	s := sub.Setup
	sub.Since = s.Ledger.Since()
	flag, err := s.Primary().QueryValue(ctx, `select coalesce(to_jsonb(s) ->> 'failover', 'false')
		from pg_replication_slots s where slot_name = '%s'`, subscriberSlot)
	if err != nil {
		return err
	}
	sub.WaitsForStandbys = flag == "true"
	if _, err := sub.Conn.Exec(ctx, writers.DDL); err != nil {
		return err
	}
	_, err = sub.Conn.Exec(ctx, fmt.Sprintf(`create subscription rows connection 'dbname=postgres %s' publication rows
		with (create_slot = false, copy_data = false, slot_name = '%s')`, s.ConsumerDSN(), subscriberSlot))
	return err
}

func (sub *Subscription) HasAllRows(ctx context.Context) error {
	s := sub.Setup
	// The guarantees allow a consumer to be ahead of the next leader, and so to skip its first
	// rows, unless it waits for a synchronous standby.
	if s.Turn.LostHost != nil && !(s.Synchronous && sub.WaitsForStandbys && !s.Turn.NamedCandidate) {
		sub.judged = len(s.Ledger.Kept)
	}
	rows, _ := sub.Conn.Query(ctx, "select writer, n from bench") // CollectRows returns its error
	all, err := pgx.CollectRows(rows, pgx.RowToStructByPos[writers.Row])
	if err != nil {
		return err
	}
	present := map[writers.Row]bool{}
	for _, row := range all {
		present[row] = true
	}
	missing := writers.Lost(s.Ledger.Kept[sub.judged:], present)
	missing = slices.DeleteFunc(missing, func(a writers.Ack) bool { return a.Sent <= sub.Since })
	if len(missing) > 0 {
		return fmt.Errorf("it lacks %d, such as %+v", len(missing), missing[0])
	}
	return nil
}
