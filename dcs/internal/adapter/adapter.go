// Package adapter is what adapters for stores do in the same way, whichever store it is: requests
// and watches end with the handle that they were made on, and a watch never waits for its reader.
package adapter

import (
	"context"
	"sync"

	"github.com/tanist-ha/tanist/dcs"
)

// Life is the time from the creation of a handle to its Close.
type Life struct {
	store  string
	over   error // what is said afterwards
	ctx    context.Context
	cancel context.CancelCauseFunc

	mu    sync.Mutex
	ended bool
	wg    sync.WaitGroup // of requests and what they have begun
}

// NewLife starts a Life. store is what errors call the store.
func NewLife(store string, over error) *Life {
	l := &Life{store: store, over: over}
	l.ctx, l.cancel = context.WithCancelCause(context.Background())
	return l
}

// Begin starts a request: its context ends with the caller's and with the handle. Each needs its
// end. Nothing is sent for a caller whose time is over.
func (l *Life) Begin(ctx context.Context, op string) (within context.Context, end func(), err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ended {
		err = l.over
	} else if ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	if err != nil {
		return nil, nil, &dcs.StoreError{Store: l.store, Op: op, Class: dcs.ErrUnavailable, Err: err}
	}
	l.wg.Add(1)
	within, cancel := context.WithCancelCause(ctx)
	detach := context.AfterFunc(l.ctx, func() { cancel(l.over) })
	return within, func() {
		detach()
		cancel(nil)
		l.wg.Done()
	}, nil
}

// Go runs f beside the request from which it is called. Close waits for it.
func (l *Life) Go(f func()) { l.wg.Go(f) }

// Context ends with the handle.
func (l *Life) Context() context.Context { return l.ctx }

// End ends all requests; false: somebody else has done so. Wait returns when they have ended.
func (l *Life) End() bool {
	l.mu.Lock()
	was := l.ended
	l.ended = true
	l.mu.Unlock()
	l.cancel(l.over)
	return !was
}

// Wait returns when everything that was begun has ended.
func (l *Life) Wait() { l.wg.Wait() }

// Unanswered is the class of a request without an answer.
func Unanswered(mayHaveHappened bool) error {
	if mayHaveHappened {
		return dcs.ErrUnknown
	}
	return dcs.ErrUnavailable
}
