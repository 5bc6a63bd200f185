// Package adapter holds code that all store adapters share: requests and watches end with the
// handle that they were made on, and a watch never waits for its reader.
package adapter

import (
	"context"
	"sync"

	"github.com/tanist-ha/tanist/dcs"
)

// Lifecycle tracks the requests of a handle, from its creation to its Close.
type Lifecycle struct {
	store     string
	errClosed error // the error of requests after End
	ctx       context.Context
	cancel    context.CancelCauseFunc

	mu    sync.Mutex
	ended bool
	wg    sync.WaitGroup // counts requests and their goroutines
}

// NewLifecycle starts a Life. store names the store in errors. Requests after End fail with
// errClosed.
func NewLifecycle(store string, errClosed error) *Lifecycle {
	l := &Lifecycle{store: store, errClosed: errClosed}
	l.ctx, l.cancel = context.WithCancelCause(context.Background())
	return l
}

// Begin starts a request. The returned context ends with the caller's context or with the handle.
// The caller must call end. Begin fails if either has already ended, so that nothing is sent.
func (l *Lifecycle) Begin(ctx context.Context, op string) (within context.Context, end func(), err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ended {
		err = l.errClosed
	} else if ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	if err != nil {
		return nil, nil, &dcs.StoreError{Store: l.store, Op: op, Class: dcs.ErrUnavailable, Err: err}
	}
	l.wg.Add(1)
	within, cancel := context.WithCancelCause(ctx)
	detach := context.AfterFunc(l.ctx, func() { cancel(l.errClosed) })
	return within, func() {
		detach()
		cancel(nil)
		l.wg.Done()
	}, nil
}

// Go runs f in a goroutine on behalf of a running request. Wait waits for it.
func (l *Lifecycle) Go(f func()) { l.wg.Go(f) }

// Context ends with the handle.
func (l *Lifecycle) Context() context.Context { return l.ctx }

// End cancels all requests, and returns false if it was called before. Use Wait to wait for them.
func (l *Lifecycle) End() bool {
	l.mu.Lock()
	was := l.ended
	l.ended = true
	l.mu.Unlock()
	l.cancel(l.errClosed)
	return !was
}

// Wait returns when all requests and their goroutines have ended.
func (l *Lifecycle) Wait() { l.wg.Wait() }

// NoReplyClass returns the error class of a request that got no reply.
func NoReplyClass(mayHaveHappened bool) error {
	if mayHaveHappened {
		return dcs.ErrUnknown
	}
	return dcs.ErrUnavailable
}
