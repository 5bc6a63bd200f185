package restclient

import (
	"context"
	"errors"
	"net/http/httptrace"
	"sync/atomic"
	"syscall"

	"github.com/tanist-ha/tanist/internal/output/reach"
)

// connected notes whether a request made with the returned context has reached somebody.
func connected(ctx context.Context) (context.Context, *atomic.Bool) {
	reached := new(atomic.Bool)
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { reached.Store(true) }}), reached
}

// silenceOf is what err tells of a member that has not answered; "": nothing for certain.
func silenceOf(err error, reached bool) string {
	switch {
	case err == nil:
		return ""
	case errors.Is(err, syscall.ECONNREFUSED):
		return reach.NoAgent
	case reached && errors.Is(err, context.DeadlineExceeded):
		return reach.NoWord
	case reached:
		return ""
	case errors.Is(err, context.DeadlineExceeded), reach.IsUnreachable(err):
		return reach.NoMachine
	}
	return ""
}
