package restclient

import (
	"context"
	"errors"
	"time"
)

// defaultMaxSilence is how long a member that works on a command may fail its liveness checks.
const defaultMaxSilence = 15 * time.Second

// ErrSilent ends the wait for a member that has accepted a command and no longer answers, because
// its agent is frozen or its host gone. The outcome of the command is unknown.
var ErrSilent = errors.New("the member has stopped answering; the outcome of the request is unknown")

// callWhileAlive makes a call that may take as long as a server needs to start. It cancels the call
// when the member at apiURL stops responding.
func (o *Operator) callWhileAlive(
	ctx context.Context, apiURL string, call func(ctx context.Context) (Answer, error),
) (Answer, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	watched := make(chan struct{})
	go func() { // ends with ctx, which ends below
		defer close(watched)
		o.awaitSilence(ctx, apiURL)
		cancel(ErrSilent)
	}()
	a, err := call(ctx)
	if err != nil && errors.Is(context.Cause(ctx), ErrSilent) {
		err = ErrSilent
	}
	cancel(nil)
	<-watched
	return a, err
}

// awaitSilence returns when the member has failed its liveness checks for too long, or ctx ends.
func (o *Operator) awaitSilence(ctx context.Context, apiURL string) {
	interval := o.maxSilence / 5
	ticks := time.NewTicker(interval)
	defer ticks.Stop()
	for lastAlive := time.Now(); time.Since(lastAlive) < o.maxSilence; {
		select {
		case <-ctx.Done():
			return
		case <-ticks.C:
		}
		probeCtx, done := context.WithTimeout(ctx, interval)
		if _, alive := o.client.Alive(probeCtx, apiURL); alive {
			lastAlive = time.Now()
		}
		done()
	}
}
