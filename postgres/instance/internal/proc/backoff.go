package proc

import (
	"context"
	"time"
)

// Backoff is a timer whose interval grows from Next to Limit, for polling and retries.
type Backoff struct {
	Next, Limit time.Duration
	// Yields lengthens the pauses after a tick has come late. On a host that is short of CPU time,
	// a fast poll would use up the time that the awaited process needs.
	Yields bool

	due   time.Time     // of the last tick
	extra time.Duration // what Yields adds
}

// A delay below minYield is normal. maxYield limits what is added to a pause.
const minYield, maxYield = 50 * time.Millisecond, time.Second

// Wait waits for the next tick. It returns false when ctx or done ends first.
func (p *Backoff) Wait(ctx context.Context, done <-chan struct{}) bool {
	t := time.NewTimer(p.nextPause(time.Now()))
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-ctx.Done():
		return false
	case <-done:
		return false
	}
}

func (p *Backoff) nextPause(now time.Time) time.Duration {
	p.extra /= 2
	if late := now.Sub(p.due); p.Yields && !p.due.IsZero() && late >= minYield {
		p.extra = min(p.extra+late, maxYield)
	}
	pause := p.Next + p.extra
	p.Next, p.due = min(p.Next*3/2, p.Limit), now.Add(pause)
	return pause
}
