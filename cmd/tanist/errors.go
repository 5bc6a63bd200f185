package main

import (
	"context"
	"errors"
)

// errShutdownRequested is the cause of a shutdown that a signal requested.
var errShutdownRequested = errors.New("asked to end")

// shutdownError returns why ctx was cancelled, or nil if the shutdown was requested.
func shutdownError(ctx context.Context) error {
	cause := context.Cause(ctx)
	if cause != nil && !errors.Is(cause, errShutdownRequested) && !errors.Is(cause, context.Canceled) {
		return cause
	}
	return nil
}
