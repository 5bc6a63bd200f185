package observe

import (
	"context"
	"fmt"
	"time"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/process"
)

const (
	// slowRead is how long the query waits for the files, which are normally read first.
	slowRead = 250 * time.Millisecond
	// readTimeout ends a pg_controldata that hangs. It is not the deadline of the observation: on
	// an overloaded host, no attempt would ever finish.
	readTimeout = time.Minute
)

// diskRead reads the files in a goroutine of its own, as the disk may hang. It may outlast its
// observation, and the next one then waits for the same read.
type diskRead struct {
	epoch epoch
	done  chan struct{} // closed when facts is set
	facts diskFacts
}

// epoch changes whenever a task or the server may have changed what the files say.
type epoch struct {
	tasksEnded uint64
	server     *process.Run // nil if none is known to run
}

// TaskEnded makes later observations discard a read that has already begun.
func (e *Observer) TaskEnded() {
	e.tasksEnded.Add(1)
	e.lacksControl.Store(false)
}

func (e *Observer) epoch() epoch {
	now := epoch{tasksEnded: e.tasksEnded.Load()}
	if r := e.Server.Last(); r != nil && r.Alive() {
		now.server = r
	}
	return now
}

// earlyQuery is a query that was sent during a slow read.
type earlyQuery struct {
	*factsRequest               // nil if there is none
	older         time.Duration // than the observation
}

// observeDisk returns the facts of the files. If they take long, it queries the server meanwhile.
func (e *Observer) observeDisk(ctx context.Context) (d diskFacts, early earlyQuery) {
	began, isSlow := time.Now(), time.After(slowRead)
	read, isCurrent := e.currentRead()
	for {
		select {
		case <-read.done:
			if isCurrent {
				return read.facts, early
			}
			read, isCurrent = e.currentRead()
		case <-isSlow:
			if r := e.epoch().server; r != nil && !e.Server.IsStopping(r) {
				a := e.currentRequest(r)
				early = earlyQuery{a, max(began.Sub(a.since), 0)}
			}
		case <-ctx.Done():
			const problem = "the disk of the data directory does not answer"
			return diskFacts{dataDir: postgres.DataDirUnreadable, timedOut: true, problem: problem}, early
		}
	}
}

// currentRead returns the read in progress, or starts one.
func (e *Observer) currentRead() (read *diskRead, isCurrent bool) {
	e.diskMu.Lock()
	defer e.diskMu.Unlock()
	if e.disk != nil {
		return e.disk, e.disk.epoch == e.epoch()
	}
	read = &diskRead{epoch: e.epoch(), done: make(chan struct{})}
	e.disk = read
	e.Life.Go(func(life context.Context) {
		ctx, cancel := context.WithTimeout(life, readTimeout)
		defer cancel()
		d := e.readDisk(ctx)
		d.upgradeBegun = d.status == "" && e.Data.LastStartedByUpgrade() // also of a disabled directory
		e.diskMu.Lock()
		defer e.diskMu.Unlock()
		read.facts, e.disk = d, nil
		close(read.done)
	})
	return read, true
}

// factsAfter is requestFacts, unless the read has used up the time. Then only a primary's facts
// count, so that a promotion by hand is noticed. A standby's position would be a vote, and the
// unread files may say that its data were replaced.
func (e *Observer) factsAfter(
	ctx context.Context, r *process.Run, d *diskFacts, early earlyQuery,
) (facts *postgres.SQLFacts, older time.Duration, err error) {
	if !d.timedOut {
		return e.requestFacts(ctx, r, d.status)
	}
	if early.factsRequest != nil && early.postmaster == r.ID {
		select {
		case <-early.done:
			if early.err == nil && !early.facts.InRecovery {
				return early.facts, early.older, nil
			}
		default:
		}
	}
	return nil, 0, fmt.Errorf("the data directory was not read in time: %w", ctx.Err())
}
