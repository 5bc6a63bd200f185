package observe

import (
	"context"
	"time"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/process"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

// A standby that has replayed a lock on a system catalog answers nobody until more WAL releases the
// lock. It is then observed like one that has never opened (safety 3.10). Silence alone is not
// enough for that: its WAL must show the lock.

// lockedCause is the text of that health problem.
const lockedCause = "its sessions are blocked until the primary has finished a transaction that locks a " +
	"system catalog, or a prepared one from before a crash"

// ErrLocked stands for the answer of such a standby.
var ErrLocked = &postgres.ServerError{
	Severity: "FATAL", Code: postgres.CodeCannotConnectNow, Message: "WAL replay holds a lock on a system catalog",
}

// slowRequest is how long a request may take before the WAL is searched for a lock.
const slowRequest = time.Second

// IsLocked reports whether the running server was last observed as such a standby.
func (e *Observer) IsLocked() bool {
	r := e.Server.Last()
	return r != nil && e.isWaiting(r, &e.locked)
}

// factsUnlessLocked is factsAfter. For a locked standby it returns ErrLocked, with the facts of its
// files if those were read in time.
func (e *Observer) factsUnlessLocked(
	ctx context.Context, r *process.Run, d *diskFacts, early earlyQuery,
) (facts *postgres.SQLFacts, older time.Duration, err error) {
	if !d.standby || d.status != process.StatusReady || !e.mayBeBlocked(r) {
		e.locked.waits.Store(0)
		return e.factsAfter(ctx, r, d, early)
	}
	// Both run at once: either may use up the time, and an earlier read could miss WAL.
	asking, stopAsking := context.WithCancel(ctx)
	defer stopAsking()
	read := make(chan *postgres.SQLFacts, 1)
	go func() {
		f := e.readUnopened(asking, r, &e.locked)
		if read <- f; f != nil {
			stopAsking()
		}
	}()
	if facts, older, err = e.factsAfter(asking, r, d, early); err == nil || isStarting(err) {
		e.locked.waits.Store(0)
		return facts, older, err
	}
	if facts = <-read; facts != nil || e.isWaiting(r, &e.locked) {
		err = ErrLocked
	}
	return facts, 0, err
}

// mayBeBlocked reports whether the last request has failed or was slow, or the present one is. Any
// error counts, because blocked logins use up all connections.
func (e *Observer) mayBeBlocked(r *process.Run) bool {
	e.requestMu.Lock()
	defer e.requestMu.Unlock()
	return e.slowServer == r.ID || e.inFlight != nil && time.Since(e.inFlight.since) >= slowRequest
}

// noteAnswer records how a request has ended. e.requestMu is held.
func (e *Observer) noteAnswer(a *factsRequest) {
	e.slowServer = postgres.Postmaster{}
	if (a.err != nil || time.Since(a.since) >= slowRequest) && !isStarting(a.err) {
		e.slowServer = a.postmaster
	}
}

// isStarting reports whether err is the answer of a server that starts or stops.
func isStarting(err error) bool {
	return err != nil && session.AcceptingDespite(err, "") == postgres.AcceptingStarting
}
