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
	"github.com/tanist-ha/tanist/internal/output/reach"
)

const (
	// firstPause and lastPause are the limits of the pause before a request is made again.
	firstPause = 50 * time.Millisecond
	lastPause  = 500 * time.Millisecond
	// patience is how long an attempt is given at least before it is made again on another
	// connection.
	patience = time.Second
	// longest bounds an attempt of a request whose caller has set no limit.
	longest = 10 * time.Second
)

// request is one request of Consul's client.
type request struct {
	op      string // for errors
	changes bool   // without an answer, it may have had an effect
	once    bool   // it must not be made again if it may have had an effect
	waits   bool   // a blocking query: one attempt, as long as its context
	send    func(ctx context.Context) error
}

// outcome is one attempt's.
type outcome struct {
	sent    bool // the agent may have seen it
	verdict verdict
	err     error
}

// do makes a request until it is answered, refused, or ctx ends. A failure that may have had an
// effect ends a request that must not be made twice.
func (b *Backend) do(ctx context.Context, r request) error {
	var last error
	pause, happened := time.Duration(0), false
	for {
		o := b.attempt(ctx, r)
		if o.err == nil {
			return nil
		}
		happened = happened || r.changes && o.sent && (o.verdict == failed || o.verdict == strange)
		over := ctx.Err() != nil
		if over && last != nil && !(o.sent && errors.Is(last, reach.ErrNoConnection)) {
			o.err = last // says more than that the time is over
		}
		last = o.err
		switch {
		case o.verdict == refused:
			return b.fail(r.op, adapter.Unanswered(happened && r.once), o.err)
		case o.verdict == strange:
			return b.fail(r.op, adapter.Unanswered(happened), o.err)
		case r.waits, r.once && happened, over:
			if cause := context.Cause(ctx); over && !errors.Is(o.err, cause) {
				o.err = fmt.Errorf("%w (%w)", o.err, cause)
			}
			return b.fail(r.op, adapter.Unanswered(happened), o.err)
		}
		pause = min(max(2*pause, firstPause), lastPause)
		timer := time.NewTimer(pause)
		select {
		case <-timer.C:
		case <-ctx.Done():
			timer.Stop()
			return b.fail(r.op, adapter.Unanswered(happened), fmt.Errorf("%w (%w)", o.err, context.Cause(ctx)))
		}
	}
}

// fail makes the error of a request.
func (b *Backend) fail(op string, class, err error) *dcs.StoreError {
	return &dcs.StoreError{Store: storeName, Op: op, Server: b.base.Host, Class: class, Err: err, Hint: hints.For(err)}
}

// attempt sends the request once.
func (b *Backend) attempt(ctx context.Context, r request) outcome {
	if ctx.Err() != nil {
		return outcome{err: context.Cause(ctx)}
	}
	if !r.once && !r.waits {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, b.patienceFor(ctx), reach.ErrSilent)
		defer cancel()
	}
	var sent atomic.Bool
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { sent.Store(true) }})
	err := r.send(ctx)
	o := outcome{sent: sent.Load()}
	if err == nil {
		return o
	}
	var answered bool
	o.verdict, answered, o.err = understand(err)
	if !answered && ctx.Err() != nil {
		o.err = vain(context.Cause(ctx), o.sent)
	}
	return o
}

// vain says how the time of an attempt was spent.
func vain(cause error, sent bool) error {
	switch {
	case sent:
		return reach.NoAnswer(cause)
	case errors.Is(cause, reach.ErrSilent): // the end of this attempt alone
		return reach.ErrNoConnection
	}
	return reach.NoConnection(cause)
}

// patienceFor is a third of the time left, so that a request that may be repeated is made at least
// twice.
func (b *Backend) patienceFor(ctx context.Context) time.Duration {
	deadline, ok := ctx.Deadline()
	if !ok {
		return longest
	}
	return min(max(time.Until(deadline)/3, patience), longest)
}
