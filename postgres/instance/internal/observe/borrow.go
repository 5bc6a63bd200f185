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
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		// The query outlives ctx: cancelling it would end the session, which looks like a crash.
		done := make(chan *keptResult, 1)
		e.Life.Go(func(life context.Context) { done <- e.queryKept(life, r, query) })
		select {
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case result := <-done:
			if result == nil {
				return e.LocalConn.Query(ctx, query)
			}
			return result.rows, result.err
		}
	}
}

// keptResult is the server's answer on the persistent connection.
type keptResult struct {
	rows [][]*string
	err  error
}

// queryKept sends a query over the persistent connection. It returns nil if none works.
func (e *Observer) queryKept(ctx context.Context, r *process.Run, query string) *keptResult {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.conn == nil || e.postmaster != r.ID {
		return nil
	}
	ctx, cancel := e.withKeptTimeout(ctx)
	defer cancel()
	rows, err := e.conn.Query(ctx, query)
	if err != nil && session.EndedByServer(err) {
		e.dropBroken(ctx, err)
		return nil
	}
	return &keptResult{rows, err}
}
