package slots

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

// Work on a logical slot can take minutes or hours. Its creation waits for all running
// transactions, and an advance reads the WAL from the start of the oldest one. PostgreSQL keeps
// nothing of a statement that is cancelled. So this work has no timeout, and runs in the
// background: the slots of members must not wait for it.

// maxRunningJobs bounds the connections that this work takes from clients. The other jobs wait in
// line, so that each slot gets its turn.
const maxRunningJobs = 4

// job is one statement about a logical slot.
type job struct {
	server postgres.Postmaster
	cancel context.CancelFunc
	done   chan struct{}
	err    error // while it runs, the previous attempt's error; guarded by jobs.mu
}

// jobs holds the last job of each slot, unless it has succeeded.
type jobs struct {
	mu     sync.Mutex
	bySlot map[string]*job
	turns  chan struct{} // has an element for each job that runs
}

// inBackground runs work for a slot, unless earlier work on it still runs, and waits for it until
// ctx ends. It returns the error of the last attempt that has ended.
func (k *Manager) inBackground(ctx context.Context, slot string, work func(context.Context) error) error {
	r := k.Server.Running()
	if r == nil {
		return errNotRunning
	}
	j, started := k.startJob(r.ID, slot, work)
	if started {
		select {
		case <-j.done:
		case <-ctx.Done():
		}
	}
	k.jobs.mu.Lock()
	defer k.jobs.mu.Unlock()
	return j.err
}

// startJob starts work for a slot, or returns the job that still runs for it.
func (k *Manager) startJob(server postgres.Postmaster, slot string, work func(context.Context) error) (*job, bool) {
	k.jobs.mu.Lock()
	defer k.jobs.mu.Unlock()
	j := &job{server: server, done: make(chan struct{})}
	if last := k.jobs.bySlot[slot]; last != nil && last.server == server {
		select {
		case <-last.done:
			j.err = last.err
		default:
			return last, false
		}
	}
	if k.jobs.bySlot == nil {
		k.jobs.bySlot, k.jobs.turns = map[string]*job{}, make(chan struct{}, maxRunningJobs)
	}
	k.jobs.bySlot[slot] = j
	ctx, cancel := context.WithCancel(context.Background())
	j.cancel = cancel
	k.Life.Go(func(life context.Context) {
		defer cancel()
		defer context.AfterFunc(life, cancel)()
		err := k.runInTurn(ctx, server, work)
		k.jobs.mu.Lock()
		defer k.jobs.mu.Unlock()
		if j.err = err; err == nil && k.jobs.bySlot[slot] == j {
			delete(k.jobs.bySlot, slot)
		}
		close(j.done)
	})
	return j, true
}

// runInTurn runs work when its turn has come, unless the server was restarted meanwhile: it may
// have another role and other slots.
func (k *Manager) runInTurn(ctx context.Context, server postgres.Postmaster, work func(context.Context) error) error {
	select {
	case k.jobs.turns <- struct{}{}:
		defer func() { <-k.jobs.turns }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if r := k.Server.Running(); r == nil || r.ID != server {
		return errNotRunning
	}
	return work(ctx)
}

// Interrupt ends the work on logical slots. A consumer cannot use a slot that is being advanced.
func (k *Manager) Interrupt() {
	k.jobs.mu.Lock()
	defer k.jobs.mu.Unlock()
	for _, j := range k.jobs.bySlot {
		j.cancel()
	}
	clear(k.jobs.bySlot)
}

// loginTimeout bounds the login of a job.
const loginTimeout = 10 * time.Second

// execIn runs a statement in a database, without a timeout.
func (k *Manager) execIn(ctx context.Context, database, statement string) error {
	login, cancel := context.WithTimeout(ctx, loginTimeout)
	defer cancel()
	conn, err := k.LocalConn.ConnectTo(login, database, session.NoTimeout)
	if err != nil {
		return err
	}
	defer sqlresult.Close(conn)
	// Otherwise the backend would keep the slot after we have closed the connection, or have died.
	if err := conn.Exec(login, "SET client_connection_check_interval = '250ms'"); err != nil {
		return fmt.Errorf("prepare the session: %w", err)
	}
	return conn.Exec(ctx, statement)
}
