package observe

import (
	"context"

	"github.com/tanist-ha/tanist/postgres/instance/internal/conf"
	"github.com/tanist-ha/tanist/postgres/instance/internal/process"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

// Borrow returns a function that sends short queries to r over the persistent connection, for steps
// that clients wait for. A new session costs a process, a login and cold caches: about 15 ms.
func (e *Observer) Borrow(r *process.Run) conf.QueryFunc {
	return func(ctx context.Context, query string) ([][]*string, error) {
		if rows, asked, err := e.queryKept(ctx, r, query); asked {
			return rows, err
		}
		return e.LocalConn.Query(ctx, query)
	}
}

// queryKept sends a query over the persistent connection. asked is false if there is no working one.
func (e *Observer) queryKept(
	ctx context.Context, r *process.Run, query string,
) (rows [][]*string, asked bool, err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.conn == nil || e.postmaster != r.ID || ctx.Err() != nil {
		return nil, false, nil
	}
	// A cancelled query would end the session, which looks like the crash of a backend.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), session.ShortTimeout)
	defer cancel()
	rows, err = e.conn.Query(ctx, query)
	if err == nil || !session.EndedByServer(err) {
		return rows, true, err
	}
	e.dropBroken(ctx, err)
	return nil, false, nil
}
