// Package superseded tells a call of Configure that newer settings are queued behind it. Unlike a
// cancellation, that only ends optional waits: the call still writes its files and reloads.
package superseded

import "context"

type key struct{}

// With returns a context for the call, and the function that marks it as superseded.
func With(ctx context.Context) (_ context.Context, mark func()) {
	signal, mark := context.WithCancel(ctx)
	return context.WithValue(ctx, key{}, signal.Done()), mark
}

// Done returns a channel that is closed when the call is superseded, or ctx ends.
func Done(ctx context.Context) <-chan struct{} {
	if done, ok := ctx.Value(key{}).(<-chan struct{}); ok {
		return done
	}
	return ctx.Done()
}
