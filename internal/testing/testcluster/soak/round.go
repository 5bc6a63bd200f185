//go:build linux

package soak

import (
	"context"
	"errors"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/setups"
)

// roundState is what the operation, the fault and the judge of one round share.
type roundState struct {
	began    time.Time
	strike   *strike // nil in a round without a fault
	firstAck int     // in the ledger
	// isDisturbed says that something has failed on purpose, so that there may be a failover.
	isDisturbed bool
	// stopsService says that the operation itself takes all servers away.
	stopsService atomic.Bool
	// isRollingBack says that restore --rollback is the running step.
	isRollingBack atomic.Bool
	// wasAsynchronous is the replication mode at the beginning.
	wasAsynchronous bool
	// resetsTimelines says that a later commit may have a lower timeline.
	resetsTimelines bool
	// switchedOff is a host that the operation has left without power.
	switchedOff *member
	usage       usage
	rules       []ha.RuleID // that have fired
	// harm is what the judge of harm has found.
	harm error
	// limit is nil in a soak. outage is what was measured against it.
	limit  *outageLimit
	outage time.Duration
	// callRepaired is nil unless a call is to go wrong. It is closed after the repair.
	callRepaired chan struct{}
	// skipped says why the round has proved nothing, although it was played.
	skipped string

	mu     sync.Mutex
	counts map[string]int
}

func (r *roundState) count(what string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.counts[what]++
}

func (c *cluster) beginRound() {
	c.Turn = &setups.Turn{Number: c.Turn.Number + 1, Leader: c.Turn.Leader}
	c.round = &roundState{began: time.Now(), counts: map[string]int{}, usage: usage{}, wasAsynchronous: !c.Synchronous}
	if c.Ledger != nil {
		c.round.firstAck = len(c.Ledger.All())
	}
}

// playRound plays the operation, lets the fault strike unless it is nil, and judges the result.
func (c *cluster) playRound(ctx context.Context, o soakOperation, f *soakFault) Round {
	r := Round{Began: time.Now(), Operation: o.name, Surroundings: c.Traits}
	if o.needs != nil {
		if err := o.needs(c, ctx); err != nil {
			r.Skipped = err.Error()
			return r
		}
	}
	if c.beginRound(); f != nil {
		r.Fault = f.name
		before := c.random.IntN(o.steps)
		c.round.strike = &strike{kind: *f, stepsBefore: before, chances: o.steps - before, line: c.random.IntN(o.lines)}
	}
	c.Turn.Operation = o.name
	c.logf("=== round %d: %s", c.Turn.Number, r.name())
	stopMeter := inBackground(ctx, r.watchMachine)
	point, err := c.playAndJudge(ctx, o)
	if err := errors.Join(err, c.noteFiredRules()); err != nil {
		r.Failure = &setups.Failure{Operation: o.name, Point: point, Reason: err.Error()}
		c.logf("FAILED: %s", r.Failure)
	} else {
		r.Skipped = c.round.skipped
	}
	stopMeter()
	r.Took, r.Age, r.Counts, r.Usage = time.Since(r.Began), time.Since(c.born), c.round.counts, c.round.usage
	r.Outage, r.Rules = c.round.outage, c.round.rules
	r.Overlapped = f != nil && c.round.strike.overlapped
	return r
}

func (c *cluster) playAndJudge(ctx context.Context, o soakOperation) (setups.Point, error) {
	var unexplained error
	stopLoad, stopWatch := func() {}, func() {}
	if c.Ledger != nil {
		stopLoad = c.startLoad(ctx, o.withoutChores)
		stopWatch = inBackground(ctx, func(ctx context.Context) { unexplained = c.watchOutages(ctx) })
	}
	point, err := setups.Answered, runSteps(ctx, c.tendHosts, func(ctx context.Context) error { return o.play(c, ctx) })
	if err == nil {
		point, err = setups.Healed, c.catchUp(ctx)
	}
	if stopLoad(); err == nil {
		err = c.heal(ctx)
	}
	late := c.checkOutage()
	if stopWatch(); c.Ledger != nil {
		if two := c.checkOneWriter(); two != nil { // it outranks whatever else went wrong
			return setups.Rows, errors.Join(two, err)
		}
	}
	if s := c.round.strike; s != nil {
		unexplained = errors.Join(s.outage, unexplained)
	}
	if err != nil {
		return point, errors.Join(err, unexplained, c.round.harm)
	}
	if point, err := c.judgeData(ctx); err != nil {
		return point, err
	}
	if c.round.harm != nil {
		return setups.Undisturbed, errors.Join(c.round.harm, unexplained, late)
	}
	if unexplained != nil {
		return setups.Answered, errors.Join(unexplained, late)
	}
	return Timely, late
}

// inBackground runs work until stop is called, which waits for it.
func inBackground(ctx context.Context, work func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { work(ctx) })
	return func() {
		cancel()
		running.Wait()
	}
}

// watchMachine records by how much the real machine oversleeps, and its load, until ctx ends.
func (r *Round) watchMachine(ctx context.Context) {
	const nap = 100 * time.Millisecond
	for last := time.Now(); harness.Sleep(ctx, nap) == nil; last = time.Now() {
		r.Stall, r.Load = max(r.Stall, time.Since(last)-nap), max(r.Load, loadPerCPU())
	}
}

// overload is the load per CPU at which a connection with TLS can take seconds.
const overload = 12

// loadPerCPU is the average of the last minute.
func loadPerCPU() int {
	var info unix.Sysinfo_t
	_ = unix.Sysinfo(&info) // it fails only for a bad pointer
	return int(info.Loads[0]>>unix.SI_LOAD_SHIFT) / runtime.NumCPU()
}
