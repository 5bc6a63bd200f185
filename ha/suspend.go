package ha

import (
	"context"
	"errors"
	"time"

	"github.com/tanist-ha/tanist/ha/internal/rules"
)

// Suspend calls replace at a moment at which this process can be replaced without a failover, by
// one that needs the time away to take over: the store answers, no work is in progress, and enough
// authority is left. The node decides and renews nothing until replace returns, so that should
// only call exec. The guard stays armed. If replace returns, the node continues, and Suspend
// returns its result. If ctx ends before such a moment, the error says what was in the way.
func (n *Node) Suspend(ctx context.Context, away time.Duration, replace func() error) error {
	if _, err := n.Submit(ctx, Refresh{}); errors.Is(err, ErrStopped) {
		return err
	} else if err != nil {
		return errors.New("the DCS does not answer")
	}
	for {
		var why string
		err := ErrStopped // unless replace returns: a panic ends the node
		var changed <-chan struct{}
		done := make(chan struct{})
		attempt := func() {
			defer close(done)
			changed = *n.changed.Load()
			view := n.machine.view // a copy, as predicates record their deadlines in it
			if why = rules.WhyNotReplaceable(n.Now(), &view, away); why == "" {
				err = replace()
			}
		}
		select {
		case n.betweenEvents <- attempt:
			<-done
		case <-n.ended:
			return ErrStopped
		}
		if why == "" {
			return err
		}
		select {
		case <-changed:
		case <-n.ended:
			return ErrStopped
		case <-ctx.Done():
			return errors.New(why)
		}
	}
}
