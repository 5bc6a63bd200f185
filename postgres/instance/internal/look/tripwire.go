package look

import (
	"context"
	"sync"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/process"
)

// The kept connection is a tripwire. When one backend is killed, the postmaster ends all others and
// starts anew on the same data: no postmaster dies, and nothing but the end of our own backend
// tells of it. That end is seen without a request, and without a word over the connection, which is
// not to be read while nobody asks
// (docs/decisions/rules.md#how-is-a-crash-of-a-single-backend-noticed).

// trip begins to watch the backend of conn. What it returns tells of its end, once, for who finds
// that out first, and ends the watch.
func (e *Observer) trip(ctx context.Context, r *process.Run, conn postgres.Conn) (tell, untrip func(), err error) {
	rows, err := conn.Query(ctx, "SELECT pg_backend_pid()")
	if err != nil {
		return nil, nil, err
	}
	tell = sync.OnceFunc(func() { e.tellDisturbed(r.ID) })
	h := e.Door.Backend(rows)
	// it has ended already, which the look that is under way finds out, or it runs where we see no
	// processes
	if h == nil {
		return tell, func() {}, nil
	}
	watch, stop := context.WithCancel(context.Background())
	e.Life.Go(func(life context.Context) {
		defer h.Close()
		defer context.AfterFunc(life, stop)()
		if h.Wait(watch) == nil && watch.Err() == nil {
			tell()
		}
	})
	return tell, stop, nil
}

// tellDisturbed never blocks: who has not read the last one looks anyway.
func (e *Observer) tellDisturbed(p postgres.Postmaster) {
	select {
	case e.disturbed <- p:
	default:
	}
}

// Disturbed signals immediately when the server closes the connection that Observe uses while the
// postmaster keeps running. Either a backend was killed and the postmaster reinitializes, or the
// agent's session was terminated.
func (e *Observer) Disturbed() <-chan postgres.Postmaster { return e.disturbed }
