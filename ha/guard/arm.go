package guard

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/guard/internal/guardproc"
	"github.com/tanist-ha/tanist/postgres"
)

// replyTimeout is how long a guard may take to acknowledge. After that it counts as dead, unless
// only its deadlines were to be extended.
const replyTimeout = time.Second

// Arm tells the guard until when the server may be writable, and returns when it has acknowledged.
// A guard that does not acknowledge within a second, or half of the time left until o.Fast, is
// replaced by a new one and killed. If it already guards the postmaster and no other guard answers
// either, Arm waits as long as ctx and the guard's present deadlines allow. If another agent's
// guard already guards the postmaster, the first order takes over from it and keeps the later of
// each pair of deadlines.
//
// While a guard removes the processes that a dead postmaster left, Arm waits as long as ctx allows.
func (g *Guard) Arm(ctx context.Context, o ha.FenceOrder) error {
	if err := g.lockOrders(ctx); err != nil {
		return err
	}
	defer func() { <-g.orderLock }()
	r := guardproc.Request{
		Kind: guardproc.KindArm,
		Fast: g.cfg.Boottime(o.Fast),
		Quit: g.cfg.Boottime(o.Quit),
		Kill: g.cfg.Boottime(o.Kill),
	}
	if err := g.setPostmaster(&r, o.Postmaster); err != nil {
		return err
	}
	if late := boottime() - r.Fast; late >= 0 {
		return fmt.Errorf("arm the guard: the request came %v after the first of its deadlines", late)
	}
	r.SharedMemory = g.sharedMemory(ctx, r)
	old, err := g.queryForeignGuards(ctx, r)
	if err != nil {
		return err
	}
	for _, f := range old {
		r.Fast, r.Quit, r.Kill = max(r.Fast, f.reply.Fast), max(r.Quit, f.reply.Quit), max(r.Kill, f.reply.Kill)
	}
	if err := g.extendOrSend(ctx, r); err != nil {
		closeAll(old)
		return err
	}
	if o.Postmaster != nil {
		g.targetIsStarting = false
	}
	for _, f := range old {
		f.dismiss(g.log, g.takeoverTimeout)
	}
	g.noteArmed()
	return nil
}

// setPostmaster fills in which postmaster the request r is for.
func (g *Guard) setPostmaster(r *guardproc.Request, p *postgres.Postmaster) error {
	if p != nil {
		r.PID, r.Start = p.PID, p.Start
		return nil
	}
	if g.target.PID == 0 || !isRunning(g.target) {
		return nil
	}
	if !g.targetIsStarting {
		return fmt.Errorf("guard a server that is to be started: postmaster %d, which is guarded, still runs",
			g.target.PID)
	}
	r.PID, r.Start = g.target.PID, g.target.Start // the attached process is that server
	return nil
}

// sendOrder sends r to the first guard that replies: the current one, else the spare, else a new
// one.
func (g *Guard) sendOrder(ctx context.Context, r guardproc.Request) error {
	p := g.currentProcess()
	if p != nil && p.state().State == guardproc.StateFired {
		return g.refusalError(guardproc.ResultFired, p, r)
	}
	var err error
	fresh, triedSpare := false, p == nil || !p.isAlive()
	if triedSpare {
		if p, fresh, err = g.replacementFor(ctx, p); err != nil {
			return err
		}
	}
	for {
		reply, failed := g.requestWithTimeout(ctx, p, r, fresh)
		switch {
		case failed == nil && reply.Result == guardproc.ResultOK:
			g.adopt(p, r)
			return nil
		case failed == nil && reply.Result == guardproc.ResultBusy:
			if err := g.awaitChange(ctx, p, reply); err != nil {
				return err
			}
			continue
		case failed == nil:
			g.replace(p)
			return g.refusalError(reply.Result, p, r)
		case fresh || ctx.Err() != nil:
			g.discard(p)
			return fmt.Errorf("arm guard %d: %w", p.pid, failed)
		}
		if !errors.Is(failed, errGone) {
			g.logSilence(p)
		}
		if !triedSpare {
			p, fresh, err = g.replacementFor(ctx, p)
			triedSpare = true
		} else {
			g.discard(p)
			p, err = g.start(ctx)
			fresh = true
		}
		if err != nil {
			return err
		}
	}
}

func (g *Guard) logSilence(p *process) {
	g.log.Warn("the guard does not answer: trying to replace it", "guard", p.pid, "event", "guard-silent")
}

// discard kills a guard that was never armed, unless it is the current one.
func (g *Guard) discard(p *process) {
	if p != g.currentProcess() {
		p.kill()
	}
}

// requestWithTimeout gives the guard as much time as the deadlines allow. A guard that was not just
// started gets half of the caller's time, which leaves the other half for its replacement.
func (g *Guard) requestWithTimeout(
	ctx context.Context, p *process, r guardproc.Request, fresh bool,
) (guardproc.Reply, error) {
	timeout := min(replyTimeout, (r.Fast-boottime())/2)
	if until, ok := ctx.Deadline(); ok && !fresh {
		timeout = min(timeout, time.Until(until)/2)
	}
	ctx, cancel := context.WithTimeout(ctx, max(timeout, time.Millisecond))
	defer cancel()
	return p.request(ctx, r)
}

// adopt makes p, which has acknowledged r, the current guard. The previous one, which did not
// reply, is killed, because it would fire after a thaw.
func (g *Guard) adopt(p *process, r guardproc.Request) {
	g.replace(p)
	g.setArmed(p, true)
	g.prepareSpare()
	if r.PID != g.target.PID || r.Start != g.target.Start {
		g.target, g.targetIsStarting = postgres.Postmaster{PID: r.PID, Start: r.Start}, false
	}
}

// replace makes p the current guard and kills the previous one.
func (g *Guard) replace(p *process) {
	before := g.currentProcess()
	if before == p {
		return
	}
	g.setCurrent(p)
	if before != nil {
		before.kill()
	}
}

// awaitChange waits until the guard reports a state other than the one in r, or exits.
func (g *Guard) awaitChange(ctx context.Context, p *process, r guardproc.Reply) error {
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for p.state().State == r.State && p.isAlive() {
		select {
		case <-ctx.Done():
			return fmt.Errorf("guard %d is still terminating the processes that postmaster %d left (%s): %w",
				p.pid, r.PID, describeLeftovers(p.state()), context.Cause(ctx))
		case <-tick.C:
		case <-p.gone:
		}
	}
	return nil
}

// Disarm tells the guard that the server is down (running is nil), which the guard checks, or that
// it was seen in recovery. While the guard removes the processes that a dead postmaster left,
// Disarm waits as long as ctx allows. A guard that does not reply within half of that time is
// killed.
func (g *Guard) Disarm(ctx context.Context, running *postgres.Postmaster) error {
	if err := g.lockOrders(ctx); err != nil {
		return err
	}
	defer func() { <-g.orderLock }()
	r := guardproc.Request{Kind: guardproc.KindDisarm}
	if running != nil {
		r.PID, r.Start = running.PID, running.Start
	}
	for {
		p := g.currentProcess()
		if p == nil || !p.isAlive() {
			g.target, g.targetIsStarting = postgres.Postmaster{}, false
			return nil
		}
		timeout := replyTimeout
		if until, ok := ctx.Deadline(); ok {
			timeout = min(timeout, time.Until(until)/2)
		}
		bounded, cancel := context.WithTimeout(ctx, timeout)
		reply, err := p.request(bounded, r)
		cancel()
		switch {
		case err == nil && reply.Result == guardproc.ResultBusy:
			if err := g.awaitChange(ctx, p, reply); err != nil {
				return err
			}
			continue
		case err == nil && reply.Result != guardproc.ResultOK:
			return g.refusalError(reply.Result, p, r)
		case err != nil && ctx.Err() != nil:
			return context.Cause(ctx)
		case err != nil && !errors.Is(err, errGone):
			g.log.Warn("the guard does not answer: killing it", "guard", p.pid, "error", err, "event", "guard-silent")
			g.setArmed(p, false)
			p.kill()
		}
		g.setArmed(p, false)
		g.target, g.targetIsStarting = postgres.Postmaster{}, false
		return nil
	}
}

// Attach tells the guard, which is armed for the server that is about to be started, that pid will
// become it: the start shim, waiting for its byte. It returns when the guard holds that process.
func (g *Guard) Attach(ctx context.Context, pid int) error {
	if err := g.lockOrders(ctx); err != nil {
		return err
	}
	defer func() { <-g.orderLock }()
	start, err := startTime(pid)
	if err != nil {
		return fmt.Errorf("attach process %d to the guard: %w", pid, err)
	}
	p := g.currentProcess()
	if p == nil {
		return fmt.Errorf("attach process %d: there is no guard", pid)
	}
	ctx, cancel := context.WithTimeout(ctx, replyTimeout)
	defer cancel()
	r := guardproc.Request{Kind: guardproc.KindAttach, PID: pid, Start: start}
	reply, err := p.request(ctx, r)
	if err != nil {
		return fmt.Errorf("attach process %d to guard %d: %w", pid, p.pid, err)
	}
	if reply.Result != guardproc.ResultOK {
		return g.refusalError(reply.Result, p, r)
	}
	g.target, g.targetIsStarting, g.memoryLookup = postgres.Postmaster{PID: pid, Start: start}, true, nil
	return nil
}

// boottime returns the current CLOCK_BOOTTIME.
func boottime() time.Duration {
	var ts unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_BOOTTIME, &ts) // cannot fail for a clock that Boottime has read
	return time.Duration(ts.Nano())
}
