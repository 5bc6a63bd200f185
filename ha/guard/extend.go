package guard

import (
	"context"
	"fmt"
	"time"

	"github.com/tanist-ha/tanist/ha/guard/internal/guardproc"
)

// extendOrSend carries out the order r. Only a guard that lives and is armed for the same
// postmaster is waited for longer than replyTimeout (safety 5.7).
func (g *Guard) extendOrSend(ctx context.Context, r guardproc.Request) error {
	p := g.currentProcess()
	if p == nil || r.PID == 0 || r.PID != g.target.PID || r.Start != g.target.Start {
		return g.sendOrder(ctx, r)
	}
	if p.state().State == guardproc.StateArmed {
		switch answered, result := g.extend(ctx, p, r); {
		case answered != nil && result == guardproc.ResultOK:
			g.adopt(answered, r)
			return nil
		case answered != nil && result != guardproc.ResultBusy:
			g.replace(answered)
			return g.refusalError(result, answered, r)
		case ctx.Err() != nil:
			return fmt.Errorf("extend the deadlines of guard %d: %w", p.pid, context.Cause(ctx))
		}
	}
	if p.state().State == guardproc.StateSweeping { // the postmaster has died, so r can only fail
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, replyTimeout)
		defer cancel()
	}
	return g.sendOrder(ctx, r)
}

// extend sends r to the armed guard p, and to spare guards too while p is silent. The request to p
// stays open meanwhile: on a host that is short of CPU time, no other guard is faster. It returns
// the first guard that replies, or nil if p dies or reaches the deadline that it last confirmed.
func (g *Guard) extend(ctx context.Context, p *process, r guardproc.Request) (*process, guardproc.Result) {
	silence, end := context.WithTimeout(ctx, p.state().Fast-boottime())
	defer end()
	results := make(chan guardproc.Result, 1)
	g.goroutines.Go(func() {
		defer end()
		defer close(results)
		if reply, err := p.request(silence, r); err == nil {
			results <- reply.Result
		}
	})
	until, _ := silence.Deadline()
	patience := max(min(replyTimeout, time.Until(until))/2, time.Millisecond)
	if staysSilent(silence, patience, p.awaitsCPU) {
		g.logSilence(p)
		if spare, result := g.askSpares(silence, r, patience/2); spare != nil {
			return spare, result
		}
	}
	if result, ok := <-results; ok {
		return p, result
	}
	return nil, 0
}

// staysSilent reports whether a request, which ends ctx, is still open after patience. A guard that
// awaits the CPU gets up to half of ctx's time, because starting others would slow it down more.
func staysSilent(ctx context.Context, patience time.Duration, awaitsCPU func() bool) bool {
	until, _ := ctx.Deadline()
	for half := time.Until(until) / 2; ; {
		select {
		case <-ctx.Done():
			return false
		case <-time.After(patience):
		}
		if time.Until(until)-patience < half || !awaitsCPU() {
			return ctx.Err() == nil
		}
	}
}

// askSpares sends r to one spare guard after the other, with growing timeouts, until one replies.
// It returns nil if ctx ends, or if no spare can be started.
func (g *Guard) askSpares(
	ctx context.Context, r guardproc.Request, timeout time.Duration,
) (*process, guardproc.Result) {
	for spare := g.takeSpare(ctx); spare != nil; spare = g.takeSpare(ctx) {
		bounded, cancel := context.WithTimeout(ctx, timeout)
		reply, err := spare.request(bounded, r)
		cancel()
		if err == nil {
			return spare, reply.Result
		}
		spare.kill() // it may still read r, and nobody would extend its deadlines
		timeout = min(2*timeout, startTimeout)
	}
	return nil, 0
}

// takeSpare waits for a spare guard. It returns nil if ctx ends, or if none can be started.
func (g *Guard) takeSpare(ctx context.Context) (spare *process) {
	g.prepareSpare()
	g.mu.Lock()
	starting := g.spareStarting
	g.mu.Unlock()
	if starting != nil {
		select {
		case <-starting:
		case <-ctx.Done():
		}
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if ctx.Err() == nil {
		spare, g.spare = g.spare, nil
	}
	return spare
}
