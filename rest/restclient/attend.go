package restclient

import (
	"context"
	"errors"
	"time"
)

// silence is how long a member that works on a command may give no sign of life.
const silence = 15 * time.Second

// ErrSilent ends the wait for a member that has accepted a command and no longer answers, because
// its agent is frozen or its host gone. The outcome of the command is unknown.
var ErrSilent = errors.New("the member has stopped answering; the outcome of the request is unknown")

// attend makes a call that may take as long as a server needs to start, and gives it up when the
// member at apiURL falls silent.
func (o *Operator) attend(ctx context.Context, apiURL string, call func(ctx context.Context) (Answer, error)) (Answer, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	watched := make(chan struct{})
	go func() { // ends with ctx, which ends below
		defer close(watched)
		o.listen(ctx, apiURL)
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

// listen returns when the member has given no sign of life for too long, or ctx ends.
func (o *Operator) listen(ctx context.Context, apiURL string) {
	pause := o.silence / 5
	ticks := time.NewTicker(pause)
	defer ticks.Stop()
	for heard := time.Now(); time.Since(heard) < o.silence; {
		select {
		case <-ctx.Done():
			return
		case <-ticks.C:
		}
		look, done := context.WithTimeout(ctx, pause)
		if _, lives := o.client.Alive(look, apiURL); lives {
			heard = time.Now()
		}
		done()
	}
}
