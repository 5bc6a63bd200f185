package main

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/tanist-ha/tanist/internal/testing/testcluster/writers"
)

// ledger is an application that remembers each row that was acknowledged.
type ledger struct {
	t       *testing.T
	primary *pgconn.Config
	epoch   time.Time
	steps   int64
	acks    []writers.Ack
}

// step is something that happens to a cluster while the application writes.
type step struct {
	name       string
	promotions int // at most; more of them mean that the cluster flaps
	do         func()
}

func newLedger(t *testing.T, hosts, password string) *ledger {
	// TLS handshakes would take most of an emulated CPU while the clients reconnect.
	primary, err := pgconn.ParseConfig(hosts + " user=postgres dbname=postgres sslmode=disable connect_timeout=10 " +
		"target_session_attrs=read-write password=" + password)
	must(t, err)
	l := &ledger{t: t, primary: primary, epoch: time.Now()}
	eventually(t, "the ledger's table exists", func() error { return l.exec(writers.DDL) })
	return l
}

// exec runs statements on the primary.
func (l *ledger) exec(sql string) error { return execAt(l.t.Context(), l.primary, sql) }

func execAt(ctx context.Context, server *pgconn.Config, sql string) error {
	ctx, cancel := context.WithTimeout(ctx, patience())
	defer cancel()
	conn, err := pgconn.ConnectConfig(ctx, server)
	if err != nil {
		return err
	}
	return errors.Join(conn.Exec(ctx, sql).Close(), conn.Close(ctx))
}

// awaitStandbys waits until two standbys stream, and, if required, one of them is synchronous.
func (l *ledger) awaitStandbys(synchronous bool) {
	l.t.Helper()
	condition := "count(replay_lsn) = 2" // pg_basebackup streams too, but replays nothing
	if synchronous {
		condition += " and bool_or(sync_state = 'sync')"
	}
	eventually(l.t, "the standbys stream", func() error {
		return l.exec("do $$ begin assert " + condition + " from pg_stat_replication where state = 'streaming'; end $$")
	})
}

// rows reads the primary's rows. It retries, because an overloaded guest can miss its readiness
// probes just after a promotion, and then leaves its Service for a few seconds.
func (l *ledger) rows() (present map[writers.Row]bool) {
	eventually(l.t, "the rows can be read", func() (err error) {
		present, err = writers.PresentAt(l.t.Context(), l.primary)
		return err
	})
	return present
}

// play runs a step, and then settle. No row of this or an earlier step may be lost, so a step with
// a crash needs synchronous mode.
func (l *ledger) play(s step, settle func()) {
	t := l.t
	l.steps++
	w, err := writers.StartWith(t.Context(), nil, writers.Options{First: l.steps << 32, Epoch: l.epoch,
		Only: &writers.Application{Config: l.primary, Clients: 1, Interval: time.Second / 4, Timeout: 20 * time.Second},
	})
	must(t, err)
	defer w.Finish()
	awaitCommit := func(when string) {
		check := w.CommitAfter(w.Since())
		eventually(t, "a commit succeeds "+when+" "+s.name, func() error { return check(t.Context()) })
	}
	awaitCommit("before")
	began := w.Since()
	s.do()
	settle()
	awaitCommit("after")
	w.Finish()

	l.acks = append(l.acks, w.Acks...)
	present := l.rows()
	lost, overtaken := writers.Lost(l.acks, present), writers.Overtaken(l.acks)
	promotions := w.Acks[len(w.Acks)-1].Timeline - w.Acks[0].Timeline
	t.Logf("%s: took %.0f s; promotions: %d; longest outage: %.1f s; rows: %d acknowledged so far, %d lost",
		s.name, (w.Newest() - began).Seconds(), promotions,
		writers.Longest(writers.Outages(w.Acks, began, w.Newest(), 0)).Seconds(), len(l.acks), len(lost))
	if len(lost)+len(overtaken) > 0 {
		t.Fatalf("%s: lost rows: %v; rows that a former primary acknowledged: %v", s.name, lost, overtaken)
	}
	if promotions > s.promotions {
		t.Errorf("%s: %d promotions, want at most %d", s.name, promotions, s.promotions)
	}
}
