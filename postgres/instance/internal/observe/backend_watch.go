package observe

import (
	"context"
	"sync"
	"time"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
	"github.com/tanist-ha/tanist/postgres/instance/internal/process"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

// The persistent connection detects backend crashes. When one backend is killed, the postmaster
// ends all others and reinitializes. The postmaster survives, so only the exit of our own backend
// reveals this. The exit is detected by watching the process, because the connection must not be
// read between queries
// (docs/internals/decisions/rules.md#how-is-a-crash-of-a-single-backend-noticed).

// watchBackend starts watching the backend of conn. notify reports its exit once, for whichever
// goroutine notices first. stopWatch ends the watch.
func (e *Observer) watchBackend(
	ctx context.Context, r *process.Run, conn postgres.Conn,
) (notify, stopWatch func(), err error) {
	rows, err := conn.Query(ctx, "SELECT pg_backend_pid()")
	if err != nil {
		return nil, nil, err
	}
	notify = sync.OnceFunc(func() { e.sendSessionLost(r.ID) })
	h := e.LocalConn.Backend(rows)
	// The backend has already exited, which the current observation will notice, or its process is
	// not visible from here.
	if h == nil {
		e.backend = 0
		return notify, func() {}, nil
	}
	e.backend = h.PID
	watch, stop := context.WithCancel(context.Background())
	e.Life.Go(func(life context.Context) {
		defer h.Close()
		defer context.AfterFunc(life, stop)()
		if h.Wait(watch) == nil && watch.Err() == nil {
			notify()
		}
	})
	return notify, stop, nil
}

// queryTimeout is when a session counts as dead, whatever its backend does.
const queryTimeout = 10 * time.Second

// withKeptTimeout bounds a query on the persistent connection. Giving up costs the session, and a
// new one needs many times the CPU time of a query. So only a backend that is suspended or blocked
// in the kernel is given up early. Any other one obeys statement_timeout. e.mu is held.
func (e *Observer) withKeptTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	backend := e.backend
	check := time.AfterFunc(session.ShortTimeout, func() {
		if p, err := proc.Read(backend); err != nil || p.State != 'R' && p.State != 'S' {
			cancel()
		}
	})
	return ctx, func() {
		check.Stop()
		cancel()
	}
}

// sendSessionLost never blocks: an unread notification triggers an observation anyway.
func (e *Observer) sendSessionLost(p postgres.Postmaster) {
	select {
	case e.sessionLost <- p:
	default:
	}
}

// Disturb asks for an observation of that server, as a lost session does.
func (e *Observer) Disturb(p postgres.Postmaster) { e.sendSessionLost(p) }

// SessionLost signals immediately when the server closes the connection that Observe uses while the
// postmaster keeps running. Either a backend was killed and the postmaster reinitializes, or the
// agent's session was terminated.
func (e *Observer) SessionLost() <-chan postgres.Postmaster { return e.sessionLost }
