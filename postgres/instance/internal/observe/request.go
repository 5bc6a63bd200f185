package observe

import (
	"context"
	"fmt"
	"time"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/process"
)

// factsRequest is a query in flight. It may outlast the observation that started it. On an
// overloaded machine a new session is slowest, and aborting it at each deadline would retry
// forever, while clients with open sessions keep working.
type factsRequest struct {
	postmaster postgres.Postmaster
	since      time.Time
	cancel     context.CancelFunc
	done       chan struct{} // closed when facts and err are set
	facts      *postgres.SQLFacts
	err        error
}

// requestTimeout bounds one request, including its login.
const requestTimeout = 30 * time.Second

// requestFacts returns the server's facts, if they arrive before ctx ends. They may come from a
// request of an earlier observation, and older says how much earlier. status is that of
// postmaster.pid.
func (e *Observer) requestFacts(
	ctx context.Context, r *process.Run, status string,
) (facts *postgres.SQLFacts, older time.Duration, err error) {
	if err := e.shutdownRefusal(r, status); err != nil {
		return nil, 0, err
	}
	began := time.Now()
	a := e.currentRequest(r)
	select {
	case <-a.done:
		return a.facts, max(began.Sub(a.since), 0), a.err
	case <-ctx.Done():
		return nil, 0, fmt.Errorf("no answer yet: %w", ctx.Err())
	}
}

// shutdownRefusal is what a server that the agent shuts down would answer to a login, or nil for
// any other. A real login would fork a process that the shutdown has to wait for.
func (e *Observer) shutdownRefusal(r *process.Run, status string) error {
	if status != process.StatusStopping || !e.Server.IsStopping(r) {
		return nil
	}
	return &postgres.ServerError{
		Severity: "FATAL",
		Code:     postgres.CodeCannotConnectNow,
		Message:  "the database system is shutting down",
	}
}

// currentRequest returns the request in flight, or starts a new one.
func (e *Observer) currentRequest(r *process.Run) *factsRequest {
	e.requestMu.Lock()
	defer e.requestMu.Unlock()
	if a := e.inFlight; a != nil {
		if a.postmaster == r.ID {
			return a
		}
		a.cancel() // its postmaster is gone
	}
	a := &factsRequest{postmaster: r.ID, since: time.Now(), done: make(chan struct{})}
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	a.cancel, e.inFlight = cancel, a
	e.Life.Go(func(life context.Context) {
		defer cancel()
		defer context.AfterFunc(life, cancel)()
		a.facts, a.err = e.queryFacts(ctx, r)
		e.requestMu.Lock()
		if e.inFlight == a {
			e.inFlight = nil
			e.noteAnswer(a)
		}
		e.requestMu.Unlock()
		close(a.done)
	})
	return a
}

// cancelRequest cancels the request in flight.
func (e *Observer) cancelRequest() {
	e.requestMu.Lock()
	defer e.requestMu.Unlock()
	if e.inFlight != nil {
		e.inFlight.cancel()
	}
}
