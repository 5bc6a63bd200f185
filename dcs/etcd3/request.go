package etcd3

import (
	"context"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/reach"
)

// requestKind has the properties of a request that decide how it is retried.
type requestKind struct {
	op           string
	mutates      bool // without an answer, it may have had an effect
	linearizable bool // a quorum confirms the response
}

// sendWithRetry carries out a request that may be made more than once, until one attempt succeeds
// or ctx ends.
func sendWithRetry[T any](ctx context.Context, b *Backend, k requestKind, c call[T]) (T, error) {
	attempts, cancel := context.WithCancel(ctx)
	defer cancel()
	var none T
	t := newRotation(k.op, b.pool)
	results := make(chan attempt[T])
	tryNext := func() bool { // asks one endpoint more, if this round has not asked all
		left := t.hasUntried()
		if left {
			t.openAttempts++
			startAttempt(attempts, b, t, c, results)
		}
		return left
	}
	tryNext()
	hedge := time.NewTimer(min(hedgeDelay, thirdOfTimeLeft(ctx)))
	defer hedge.Stop()
	var pause <-chan time.Time
	for {
		select {
		case a := <-results:
			t.openAttempts--
			if a.err == nil {
				t.recordSuccess(a.ep)
				return a.response, nil
			}
			if err := t.permanentError(ctx, a.ep, a.err, b.auth.hasUser()); err != nil {
				return none, err
			}
			t.recordFailure(a.ep, a.sent && classifyError(a.err) == failedMaybeApplied, a.err)
			if !tryNext() && pause == nil {
				pause = t.backoff()
			}
		case <-pause:
			pause = nil
			if t.nextRound() && k.linearizable {
				b.tracker.resetTerm()
			}
			b.startDNSRefresh(attempts)
			tryNext()
		case <-hedge.C:
			t.markOverdue()
			tryNext()
			hedge.Reset(max(min(hedgeDelay, thirdOfTimeLeft(ctx)), time.Millisecond))
		case <-ctx.Done():
			return none, t.timeoutError(ctx, k.mutates && (t.sent || t.hasInFlight()))
		}
	}
}

// startAttempt starts one attempt on the next endpoint of the rotation, and does not wait. The
// outcome goes to results, unless ctx has ended.
func startAttempt[T any](ctx context.Context, b *Backend, t *rotation, c call[T], results chan<- attempt[T]) {
	b.life.Go(func() {
		ep, err := t.next(ctx)
		if err != nil {
			return // only when the request is over
		}
		select {
		case results <- tryEndpoint(ctx, b.auth, ep, c):
		case <-ctx.Done():
		}
	})
}

// startDNSRefresh asks DNS for other endpoints after all have failed. It does not wait.
func (b *Backend) startDNSRefresh(ctx context.Context) {
	if b.pool.srv == nil {
		return
	}
	b.life.Go(func() { b.pool.refreshFromDNS(ctx) })
}

// sendOnce carries out a request that must not be made twice: it moves on to another endpoint only
// as long as no server can have seen it.
func sendOnce[T any](ctx context.Context, b *Backend, k requestKind, c call[T]) (T, error) {
	var none T
	t := newRotation(k.op, b.pool)
	for {
		if !t.hasUntried() {
			select {
			case <-t.backoff():
				t.nextRound()
			case <-ctx.Done():
				return none, t.timeoutError(ctx, false)
			}
		}
		ep, err := t.next(ctx)
		if err != nil {
			return none, t.timeoutError(ctx, false)
		}
		bounded, cancel := b.withWriteTimeout(ctx)
		a := tryEndpoint(bounded, b.auth, ep, c)
		ended := bounded.Err() != nil
		cancel()
		if a.err == nil {
			t.recordSuccess(ep)
			return a.response, nil
		}
		if err := t.permanentError(ctx, ep, a.err, b.auth.hasUser()); err != nil {
			return none, err
		}
		t.recordFailure(ep, false, a.err)
		if a.sent && classifyError(a.err) == failedMaybeApplied {
			if ended {
				b.pool.markUnresponsive(ep)
			}
			e := &dcs.StoreError{Store: storeName, Op: k.op, Server: ep.name, Class: dcs.ErrUnknown}
			e.Hint, e.Err = describeError(bounded, ep.name, a.err)
			return none, e
		}
	}
}

// withWriteTimeout bounds the wait for the response to a write, if another endpoint can be asked
// for its outcome. The timeout is a third of the time left, between hedgeDelay and maxWriteTimeout.
func (b *Backend) withWriteTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	if b.pool.size() == 1 {
		return context.WithCancel(ctx)
	}
	timeout := min(max(thirdOfTimeLeft(ctx), hedgeDelay), maxWriteTimeout)
	return context.WithTimeoutCause(ctx, timeout, reach.ErrNoResponse)
}

// hasInFlight reports whether an attempt is waiting for an endpoint's response.
func (t *rotation) hasInFlight() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.inFlight) > 0
}
