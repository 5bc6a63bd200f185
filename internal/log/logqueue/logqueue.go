// Package logqueue keeps a log that blocks from stalling the code that writes to it: a full pipe, a
// hung disk, or an embedder's handler that waits for the network.
//
// While the log works, a call returns when its line is written, so no line is lost with a process
// that is killed. Once a line has taken too long, lines wait in a bounded queue until the log has
// caught up. Those that do not fit are counted, and a later line says how many.
package logqueue

import (
	"context"
	"log/slog"
	"sync"
	"time"
)

const (
	// capacity is how many lines may wait.
	capacity = 1000
	// writeTimeout is how long a caller waits for its line. A lost guard has to be replaced within
	// 100 ms.
	writeTimeout = 20 * time.Millisecond
	// flushTimeout is how long the end of a program waits for its log.
	flushTimeout = time.Second
)

// Wrap returns a logger that writes to log and never blocks. It returns log itself if that is such
// a logger, so that the parts of an agent share one queue. A nil log discards everything. The queue
// has a goroutine only while it has lines, so there is nothing to close.
func Wrap(log *slog.Logger) *slog.Logger {
	switch {
	case log == nil:
		return slog.New(slog.DiscardHandler)
	case queueOf(log) != nil:
		return log
	}
	return slog.New(&handler{next: log.Handler(), queue: &queue{root: log.Handler()}})
}

// Flush waits for the lines in the queue of log, for a second at most. It reports whether all are
// written. It does not wait for a log that has been behind for longer.
func Flush(log *slog.Logger) bool {
	q := queueOf(log)
	if q == nil {
		return true
	}
	q.mu.Lock()
	idle, behind := q.idle, q.behind
	q.mu.Unlock()
	timeout := flushTimeout
	if !behind.IsZero() {
		timeout -= time.Since(behind)
	}
	return idle == nil || await(idle, timeout)
}

// Backlog returns for how long log has been behind, and how many lines it has dropped and not
// reported yet.
func Backlog(log *slog.Logger) (behind time.Duration, dropped int) {
	q := queueOf(log)
	if q == nil {
		return 0, 0
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.behind.IsZero() {
		behind = time.Since(q.behind)
	}
	return behind, q.dropped
}

func queueOf(log *slog.Logger) *queue {
	if h, ok := log.Handler().(*handler); ok {
		return h.queue
	}
	return nil
}

// handler passes its records through a queue.
type handler struct {
	next  slog.Handler
	queue *queue
}

func (h *handler) Enabled(ctx context.Context, l slog.Level) bool { return h.next.Enabled(ctx, l) }

func (h *handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &handler{h.next.WithAttrs(attrs), h.queue}
}

func (h *handler) WithGroup(name string) slog.Handler {
	return &handler{h.next.WithGroup(name), h.queue}
}

func (h *handler) Handle(ctx context.Context, r slog.Record) error {
	r = r.Clone()
	l := line{write: func() error { return h.next.Handle(ctx, r) }, written: make(chan struct{})}
	if h.queue.add(l) && !await(l.written, writeTimeout) {
		h.queue.fallBehind()
	}
	return nil
}

type line struct {
	write   func() error
	written chan struct{}
}

type queue struct {
	root slog.Handler // gets the report of dropped lines

	mu      sync.Mutex
	lines   []line
	idle    chan struct{} // closed when the writer ends; nil if none runs
	behind  time.Time     // since when callers do not wait; zero if they do
	dropped int
}

// add queues or drops l, and reports whether the caller should wait for it.
func (q *queue) add(l line) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.lines) >= capacity {
		q.dropped++
		return false
	}
	if q.lines = append(q.lines, l); q.idle == nil {
		q.idle = make(chan struct{})
		go q.writeAll()
	}
	return q.behind.IsZero()
}

func (q *queue) fallBehind() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.idle != nil && q.behind.IsZero() {
		q.behind = time.Now()
	}
}

// writeAll returns when no line is left. It holds the lock except while it writes.
func (q *queue) writeAll() {
	q.mu.Lock()
	defer q.mu.Unlock()
	for works := true; len(q.lines) > 0 || works && q.dropped > 0; {
		if len(q.lines) == 0 {
			dropped := q.dropped
			if works = q.write(func() error { return q.report(dropped) }); works {
				q.dropped -= dropped
			}
			continue
		}
		l := q.lines[0]
		q.lines = q.lines[1:]
		if works = q.write(l.write); !works {
			q.dropped++
		}
		close(l.written)
	}
	close(q.idle)
	q.lines, q.idle, q.behind = nil, nil, time.Time{}
}

// write calls f without the lock, and reports whether it has succeeded.
func (q *queue) write(f func() error) bool {
	q.mu.Unlock()
	defer q.mu.Lock()
	return f() == nil
}

func (q *queue) report(dropped int) error {
	ctx := context.Background()
	if !q.root.Enabled(ctx, slog.LevelError) {
		return nil
	}
	r := slog.NewRecord(time.Now(), slog.LevelError, "lines were dropped while the log blocked or failed", 0)
	r.Add("lines", dropped, "event", "log-dropped")
	return q.root.Handle(ctx, r)
}

// await reports whether done is closed in time.
func await(done <-chan struct{}, timeout time.Duration) bool {
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	select {
	case <-done:
		return true
	case <-timer.C:
		return false
	}
}
