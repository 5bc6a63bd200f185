package look

import (
	"context"
	"fmt"
	"time"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/process"
)

// asking is a question to the server. It may outlast the look that asked it: on an overloaded
// machine a new session needs longest, and who gives it up at each deadline begins anew for ever,
// while clients that have their sessions work.
type asking struct {
	of    postgres.Postmaster
	since time.Time
	end   context.CancelFunc
	done  chan struct{} // closed when facts and err are there
	facts *postgres.SQLFacts
	err   error
}

// patience is how long one question may take. Then the next one goes over a new connection, as this
// one may have lost its other end.
const patience = 10 * time.Second

// ask returns what the server says of itself, if it does so within ctx. That may be the answer to a
// question of an earlier look, and older than this one. status is that of postmaster.pid.
func (e *Observer) ask(ctx context.Context, r *process.Run, status string) (facts *postgres.SQLFacts, older time.Duration, err error) {
	// a refusal would cost a process, which the shutdown waits for
	if status == process.StatusStopping && e.Server.Stops(r) {
		return nil, 0, &postgres.ServerError{Severity: "FATAL", Code: postgres.CodeCannotConnectNow, Message: "the database system is shutting down"}
	}
	began := time.Now()
	a := e.question(r)
	select {
	case <-a.done:
		return a.facts, max(began.Sub(a.since), 0), a.err
	case <-ctx.Done():
		return nil, 0, fmt.Errorf("no answer yet: %w", ctx.Err())
	}
}

// question is the one that is open, or a new one.
func (e *Observer) question(r *process.Run) *asking {
	e.askMu.Lock()
	defer e.askMu.Unlock()
	if a := e.asking; a != nil {
		if a.of == r.ID {
			return a
		}
		a.end() // nobody is left to answer it
	}
	a := &asking{of: r.ID, since: time.Now(), done: make(chan struct{})}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	a.end, e.asking = cancel, a
	e.Life.Go(func(life context.Context) {
		defer cancel()
		defer context.AfterFunc(life, cancel)()
		a.facts, a.err = e.lookBySQL(ctx, r)
		e.askMu.Lock()
		if e.asking == a {
			e.asking = nil
		}
		e.askMu.Unlock()
		close(a.done)
	})
	return a
}

// hush ends the open question.
func (e *Observer) hush() {
	e.askMu.Lock()
	defer e.askMu.Unlock()
	if e.asking != nil {
		e.asking.end()
	}
}
