package rest

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/tanist-ha/tanist/internal/doctor"
)

const (
	// maxConnections bounds the memory of connections where the limit of files is high.
	maxConnections = 8192
	// maxNodeRequests is how many requests of one kind readers may have in the node at a time. Each
	// makes every decision slower, and the node's own events queue behind them.
	maxNodeRequests = 32
	// maxOutboundRequests is how many requests of one kind readers may have on their way to the
	// store or to members. Each may need a connection of its own.
	maxOutboundRequests = 16
	// maxDoctorRequests is how many requests of one kind for /doctor run at a time. Each takes
	// connections and WAL senders of PostgreSQL, here and on the other members.
	maxDoctorRequests = 4
)

// requestLimits bound the requests that last, or that cost more than their connection.
type requestLimits struct {
	routerStreams, readerStreams semaphore // GET /route with and without drain
	observations, awaits         semaphore // GET /patroni without and with wait_lsn
	storeReads, memberPolls      semaphore
	refusals                     throttledLog
	// doctor has the selections of GET /doctor that connect to PostgreSQL. Each has its own limit,
	// so that monitoring does not delay the checks before a switchover.
	doctor     map[doctor.Selection]semaphore
	doctorRuns doctorRuns
}

// newRequestLimits leaves a quarter of the connections to requests that are no streams.
func newRequestLimits(connections int, log *slog.Logger) *requestLimits {
	return &requestLimits{
		routerStreams: make(semaphore, connections/2),
		readerStreams: make(semaphore, connections/4),
		observations:  make(semaphore, maxNodeRequests),
		awaits:        make(semaphore, maxNodeRequests),
		storeReads:    make(semaphore, maxOutboundRequests),
		memberPolls:   make(semaphore, maxOutboundRequests),
		refusals:      throttledLog{log: log},
		doctorRuns:    doctorRuns{running: map[bool]*doctorRun{}},
		doctor: map[doctor.Selection]semaphore{
			doctor.Everything:   make(semaphore, maxDoctorRequests),
			doctor.Replication:  make(semaphore, maxDoctorRequests),
			doctor.Logins:       make(semaphore, maxDoctorRequests),
			doctor.Source:       make(semaphore, maxDoctorRequests),
			doctor.RulesFile:    make(semaphore, maxDoctorRequests),
			doctor.ArchiveProbe: make(semaphore, maxDoctorRequests),
		},
	}
}

// semaphore admits as many holders as its capacity. Those that wait are served in order.
type semaphore chan struct{}

func (s semaphore) tryAcquire() bool {
	select {
	case s <- struct{}{}:
		return true
	default:
		return false
	}
}

func (s semaphore) acquire(ctx context.Context) error {
	select {
	case s <- struct{}{}:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (s semaphore) release() { <-s }

// throttledLog writes at most one warning a minute, so that clients cannot fill the log.
type throttledLog struct {
	log  *slog.Logger
	last atomic.Pointer[time.Time]
}

func (l *throttledLog) warn(text string, args ...any) {
	last, now := l.last.Load(), time.Now()
	if (last == nil || now.Sub(*last) >= time.Minute) && l.last.CompareAndSwap(last, &now) {
		l.log.Warn(text, args...)
	}
}
