package main

import (
	"context"
	"errors"
)

// hintedError is an error with advice for the operator.
type hintedError struct {
	err  error
	hint string
}

func (e *hintedError) Error() string { return e.err.Error() }
func (e *hintedError) Unwrap() error { return e.err }

// Hint is what to do about it.
func (e *hintedError) Hint() string { return e.hint }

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
