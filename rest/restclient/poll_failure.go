package restclient

import (
	"context"
	"errors"
	"net/http/httptrace"
	"sync/atomic"

	"github.com/tanist-ha/tanist/internal/reach"
)

// traceConnection returns a context and a flag that is set once a request with it has connected.
func traceConnection(ctx context.Context) (context.Context, *atomic.Bool) {
	reached := new(atomic.Bool)
	trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { reached.Store(true) }}
	return httptrace.WithClientTrace(ctx, trace), reached
}

// classifyFailure returns what err shows about a member that did not respond, or "" if nothing is
// certain.
func classifyFailure(err error, reached bool) string {
	switch {
	case err == nil:
		return ""
	case reach.IsRefused(err):
		return reach.NoAgent
	case reached && errors.Is(err, context.DeadlineExceeded):
		return reach.AgentHangs
	case reached:
		return ""
	case errors.Is(err, context.DeadlineExceeded), reach.IsUnreachable(err):
		return reach.NoMachine
	}
	return ""
}
