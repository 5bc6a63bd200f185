package consul

import (
	"context"
	"errors"
	"fmt"
	"net/http/httptrace"
	"sync/atomic"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/internal/adapter"
	"github.com/tanist-ha/tanist/internal/reach"
)

const (
	// minBackoff and maxBackoff bound the pause before a retry.
	minBackoff = 50 * time.Millisecond
	maxBackoff = 500 * time.Millisecond
	// minAttemptTimeout is the least time that an attempt gets before a retry on another
	// connection.
	minAttemptTimeout = time.Second
	// maxAttemptTimeout bounds an attempt, even if the caller has set no deadline.
	maxAttemptTimeout = 10 * time.Second
)

// request is one request of Consul's client.
type request struct {
	op         string // for errors
	mutates    bool   // without a response, it may have had an effect
	atMostOnce bool   // it must not be retried if it may have had an effect
	blocking   bool   // a blocking query: one attempt that lasts as long as its context
	send       func(ctx context.Context) error
}

// attemptResult is the outcome of one attempt.
type attemptResult struct {
	sent  bool // the agent may have seen it
	class errorClass
	err   error
}

// do retries a request until it succeeds, is refused, or ctx ends. A request that must not be sent
// twice also ends at a failure that may have had an effect.
func (b *Backend) do(ctx context.Context, r request) error {
	var last error
	pause, maybeApplied := time.Duration(0), false
	for {
		o := b.attempt(ctx, r)
		if o.err == nil {
			return nil
		}
		isOutcomeOpen := o.class == failedMaybeApplied || o.class == foreignResponse
		maybeApplied = maybeApplied || r.mutates && o.sent && isOutcomeOpen
		expired := ctx.Err() != nil
		if expired && last != nil && !(o.sent && errors.Is(last, reach.ErrNoConnection)) {
			o.err = last // more informative than the timeout
		}
		last = o.err
		switch {
		case o.class == refusedNoEffect:
			return b.storeError(r.op, adapter.NoReplyClass(maybeApplied && r.atMostOnce), o.err)
		case o.class == foreignResponse:
			return b.storeError(r.op, adapter.NoReplyClass(maybeApplied), o.err)
		case r.blocking, r.atMostOnce && maybeApplied, expired:
			if cause := context.Cause(ctx); expired && !errors.Is(o.err, cause) {
				o.err = fmt.Errorf("%w (%w)", o.err, cause)
			}
			return b.storeError(r.op, adapter.NoReplyClass(maybeApplied), o.err)
		}
		pause = min(max(2*pause, minBackoff), maxBackoff)
		timer := time.NewTimer(pause)
		select {
		case <-timer.C:
		case <-ctx.Done():
			timer.Stop()
			err := fmt.Errorf("%w (%w)", o.err, context.Cause(ctx))
			return b.storeError(r.op, adapter.NoReplyClass(maybeApplied), err)
		}
	}
}

// storeError makes the error of a request.
func (b *Backend) storeError(op string, class, err error) *dcs.StoreError {
	return &dcs.StoreError{
		Store: storeName, Op: op, Server: b.base.Host, Class: class, Err: err, Hint: errorHints.For(err),
	}
}

// attempt sends the request once.
func (b *Backend) attempt(ctx context.Context, r request) attemptResult {
	if ctx.Err() != nil {
		return attemptResult{err: context.Cause(ctx)}
	}
	if !r.atMostOnce && !r.blocking {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, b.attemptTimeout(ctx), reach.ErrNoResponse)
		defer cancel()
	}
	var sent atomic.Bool
	var agent atomic.Pointer[string] // the address that was reached
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		ConnectDone: func(network, address string, err error) { // before the TLS handshake, which may hang
			if err == nil && network == "tcp" && !sent.Load() {
				agent.Store(&address)
			}
		},
		GotConn: func(c httptrace.GotConnInfo) {
			address := c.Conn.RemoteAddr().String()
			agent.Store(&address)
			sent.Store(true)
		},
	})
	err := r.send(ctx)
	o := attemptResult{sent: sent.Load()}
	if err == nil {
		return o
	}
	var answered bool
	o.class, answered, o.err = classifyError(err)
	if !answered && ctx.Err() != nil {
		o.err = timeoutError(context.Cause(ctx), o.sent)
	}
	if at := agent.Load(); at != nil && o.class != refusedNoEffect && !errors.Is(ctx.Err(), context.Canceled) {
		b.moveOnFrom(*at)
	}
	return o
}

// moveOnFrom sends the next requests to another agent, if the name has the addresses of several.
func (b *Backend) moveOnFrom(address string) {
	if b.dialer.Avoid(address); b.dialer.HasChoice() {
		b.http.CloseIdleConnections()
	}
}

// timeoutError reports whether an attempt timed out while connecting or waiting for the response.
func timeoutError(cause error, sent bool) error {
	switch {
	case sent:
		return reach.NoAnswer(cause)
	case errors.Is(cause, reach.ErrNoResponse): // the end of this attempt alone
		return reach.ErrNoConnection
	}
	return reach.NoConnection(cause)
}

// attemptTimeout returns a third of the time left, so that a retryable request is sent at least
// twice.
func (b *Backend) attemptTimeout(ctx context.Context) time.Duration {
	deadline, ok := ctx.Deadline()
	if !ok {
		return maxAttemptTimeout
	}
	return min(max(time.Until(deadline)/3, minAttemptTimeout), maxAttemptTimeout)
}
