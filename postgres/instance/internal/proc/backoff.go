package proc

import (
	"context"
	"time"
)

// Backoff is a timer whose interval grows from Next to Limit, for polling and retries.
type Backoff struct {
	Next, Limit time.Duration
}

// Wait waits for the next tick. It returns false when ctx or done ends first.
func (p *Backoff) Wait(ctx context.Context, done <-chan struct{}) bool {
	t := time.NewTimer(p.Next)
	defer t.Stop()
	p.Next = min(p.Next*3/2, p.Limit)
	select {
	case <-t.C:
		return true
	case <-ctx.Done():
		return false
	case <-done:
		return false
	}
}
