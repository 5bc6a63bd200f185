package etcd3

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/internal/adapter"
	"github.com/tanist-ha/tanist/internal/reach"
)

const (
	// hedgeDelay is how long to wait for an endpoint before also trying another one. A third of the
	// time left is used if that is shorter.
	hedgeDelay = time.Second
	// maxWriteTimeout is the longest wait for the response to a write, if another endpoint can be
	// asked for its outcome.
	maxWriteTimeout = 5 * time.Second
	// minBackoff and maxBackoff bound the pause after a round in which every endpoint failed.
	minBackoff = 100 * time.Millisecond
	maxBackoff = 500 * time.Millisecond
)

// thirdOfTimeLeft returns a third of what is left of ctx.
func thirdOfTimeLeft(ctx context.Context) time.Duration {
	if deadline, ok := ctx.Deadline(); ok {
		return time.Until(deadline) / 3
	}
	return 3 * hedgeDelay
}

// rotation goes through the endpoints for one request, so that none is asked twice before all the
// others were.
type rotation struct {
	op   string
	pool *pool

	mu       sync.Mutex
	inFlight map[*endpoint]bool // the value is true if the response is overdue
	failed   map[*endpoint]bool

	openAttempts   int   // attempts that have not ended
	sent           bool  // some attempt may have had an effect
	err            error // of the most informative attempt
	errEndpoint    *endpoint
	rounds         int
	staleResponses int // number of errStaleMember in this round
}

func newRotation(op string, p *pool) *rotation {
	return &rotation{op: op, pool: p, inFlight: map[*endpoint]bool{}, failed: map[*endpoint]bool{}}
}

// next waits for a connected endpoint that this round has not asked.
func (t *rotation) next(ctx context.Context) (*endpoint, error) {
	for {
		ep, err := t.awaitUntried(ctx)
		if err != nil {
			return nil, err
		}
		if t.claim(ep) {
			return ep, nil
		}
	}
}

// awaitUntried lets the endpoints that have failed be asked again if no other connects in time. A
// lost member never does, and the others refuse only until they have elected a leader.
func (t *rotation) awaitUntried(ctx context.Context) (*endpoint, error) {
	t.mu.Lock()
	hasFailed := len(t.failed) > 0
	t.mu.Unlock()
	if hasFailed {
		short, cancel := context.WithTimeout(ctx, maxBackoff)
		defer cancel()
		if ep, err := t.pool.awaitReady(short, t.isUntried); err == nil || ctx.Err() != nil {
			return ep, err
		}
		t.pool.refreshFromDNS(ctx)
		t.mu.Lock()
		clear(t.failed)
		t.mu.Unlock()
	}
	return t.pool.awaitReady(ctx, t.isUntried)
}

func (t *rotation) isUntried(ep *endpoint) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	_, calling := t.inFlight[ep]
	return !calling && !t.failed[ep]
}

func (t *rotation) claim(ep *endpoint) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if _, calling := t.inFlight[ep]; calling || t.failed[ep] {
		return false
	}
	t.inFlight[ep] = false
	return true
}

// recordFailure notes an attempt that went wrong.
func (t *rotation) recordFailure(ep *endpoint, sent bool, err error) {
	t.sent = t.sent || sent
	t.pool.moveToBack(ep)
	if t.err == nil || !errors.Is(err, context.Canceled) {
		t.err, t.errEndpoint = err, ep
	}
	if errors.Is(err, errStaleMember) {
		t.staleResponses++
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.inFlight, ep)
	t.failed[ep] = true
}

// markOverdue marks all attempts in flight as overdue.
func (t *rotation) markOverdue() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for ep := range t.inFlight {
		t.inFlight[ep] = true
	}
}

// recordSuccess makes ep the endpoint in use, and marks those that are overdue as unresponsive.
func (t *rotation) recordSuccess(ep *endpoint) {
	t.mu.Lock()
	delete(t.inFlight, ep)
	var silent []*endpoint
	for other, late := range t.inFlight {
		if late {
			silent = append(silent, other)
		}
	}
	t.mu.Unlock()
	for _, other := range silent {
		t.pool.markUnresponsive(other)
	}
	t.pool.prefer(ep)
}

// hasUntried reports whether there is an endpoint that this round has not asked.
func (t *rotation) hasUntried() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.openAttempts+len(t.failed) < max(t.pool.size(), 1)
}

// backoff returns a channel that fires when the next round may begin.
func (t *rotation) backoff() <-chan time.Time {
	d := min(minBackoff<<min(t.rounds, 8), maxBackoff)
	t.rounds++
	return time.After(d)
}

// nextRound begins a new round. It reports whether every endpoint that answered in the last one was
// behind.
func (t *rotation) nextRound() (behind bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	behind = t.staleResponses > 0 && errors.Is(t.err, errStaleMember)
	clear(t.failed)
	t.staleResponses = 0
	return behind
}

// timeoutError returns the error of a request whose context has ended.
func (t *rotation) timeoutError(ctx context.Context, mayHaveHappened bool) error {
	e := &dcs.StoreError{Store: storeName, Op: t.op, Class: adapter.NoReplyClass(mayHaveHappened), Err: t.err}
	if t.errEndpoint != nil {
		e.Server = t.errEndpoint.name
	}
	if e.Err == nil && !t.hasInFlight() {
		e.Server, e.Err = t.pool.connectError()
	}
	if e.Err == nil {
		e.Server, e.Err = t.noResponseError(context.Cause(ctx))
	}
	e.Hint, e.Err = describeError(ctx, e.Server, e.Err)
	return e
}

// noResponseError returns the endpoint that was waited for and the error, when none has responded.
func (t *rotation) noResponseError(cause error) (name string, err error) {
	if !errors.Is(cause, context.DeadlineExceeded) {
		return "", cause
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for ep := range t.inFlight {
		return ep.name, reach.NoAnswer(cause)
	}
	name, up := t.pool.firstEndpoint()
	if up {
		return "", cause // the deadline passed before any endpoint was tried
	}
	return name, reach.NoConnection(cause)
}

// permanentError returns the error to give up with if err would be the same on every endpoint.
// Otherwise it returns nil.
func (t *rotation) permanentError(ctx context.Context, ep *endpoint, err error, hasUser bool) error {
	e := &dcs.StoreError{Store: storeName, Op: t.op, Server: ep.name}
	e.Hint, e.Err = describeError(ctx, ep.name, err)
	switch classifyError(err) {
	case leaseLost:
		e.Class = dcs.ErrSessionLost
	case refusedNoEffect:
		e.Class = dcs.ErrUnavailable
	case refusedMaybeApplied:
		e.Class = dcs.ErrSettled
	case tokenRejected:
		if hasUser {
			return nil // this member may have lost our token just now; the next one may know it
		}
		e.Class = dcs.ErrUnavailable
	default:
		return nil
	}
	return e
}
