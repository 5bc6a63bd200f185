package route

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/internal/cluster/restapi"
)

const (
	// releaseTimeout bounds the end of a hold when Follow returns.
	releaseTimeout = 2 * time.Second
	// maxPoolRetryInterval is the longest pause between two calls of a pool that keeps failing.
	maxPoolRetryInterval = 2 * time.Second
)

// follower turns the members' reports into calls of the pool. One goroutine owns it.
type follower struct {
	pool        Pool
	holdTimeout time.Duration
	log         *slog.Logger

	primary     report    // the last claim of the member in use; zero at the start
	confirmedAt time.Time // when that came
	isDemoted   bool      // that member has since said that its server is a standby
	// earlyStandbys were standbys before any primary was seen. The pool may have used one of them.
	earlyStandbys []*memberStream
	phase         phase
	holdEnds      <-chan time.Time // nil: never
	acknowledge   func()           // of the member in use, to call when the pool is idle; nil if none

	endCall  context.CancelFunc
	callDone chan struct{} // closed when the call of the pool has returned; nil if that was seen
}

type phase int

const (
	starting phase = iota // the pool is as we found it
	using
	holding
	gaveUp // a hold has timed out, and no primary has appeared since
)

func (f *follower) run(ctx context.Context, members *roster) {
	f.holdEnds = time.After(f.holdTimeout) // an earlier run may have left the pool holding
	for {
		select {
		case r := <-members.reports:
			f.handle(ctx, r)
			members.update(ctx, time.Now(), r, f.primary.member)
		case <-f.callDone:
			if ctx.Err() != nil {
				f.release(ctx)
				return
			}
			f.callDone = nil
			f.acknowledgeDrain()
		case <-f.holdEnds:
			f.log.Warn("no primary has appeared: clients are not held any longer", "after", f.holdTimeout)
			f.use(ctx, gaveUp)
		case <-ctx.Done():
			f.release(ctx)
			return
		}
	}
}

func (f *follower) handle(ctx context.Context, r report) {
	isInUse := r.member == f.primary.member
	if isInUse && r.isStandby && !f.isDemoted {
		if f.isDemoted = true; f.phase == gaveUp {
			f.use(ctx, gaveUp)
		}
	}
	if r.isStandby && f.primary.member == nil && !slices.Contains(f.earlyStandbys, r.member) {
		f.earlyStandbys = append(f.earlyStandbys, r.member)
	}
	switch {
	case r.state == restapi.RoutePrimary:
		f.handleClaim(ctx, r)
	case isInUse && f.phase == using, f.phase == starting && r.state == restapi.RouteDraining:
		f.log.Info("holding new transactions", "member", r.member.url.Host, "state", r.state)
		f.phase, f.holdEnds, f.acknowledge = holding, time.After(f.holdTimeout), r.acknowledge
		f.call(ctx, "hold the pool", f.pool.Hold)
	case r.acknowledge == nil:
	case isInUse && f.phase == holding && f.callDone != nil:
		f.acknowledge = r.acknowledge
	default: // we have no transactions there
		r.acknowledge()
	}
}

// handleClaim follows a member that says it is the primary. An older timeline loses, but only
// against a claim that is still being repeated: a cluster may be restored to an earlier one.
func (f *follower) handleClaim(ctx context.Context, r report) {
	if r.member != f.primary.member && r.timeline <= f.primary.timeline && time.Since(f.confirmedAt) < silenceLimit {
		return
	}
	isNews := f.phase != using || r.address != f.primary.address
	if r.member == f.primary.member {
		f.acknowledge = nil // it did not stop, and its stream serves for the next drain
	}
	f.primary, f.confirmedAt, f.isDemoted = r, time.Now(), false
	if isNews {
		f.log.Info("using the primary", "address", r.address, "timeline", r.timeline)
		f.use(ctx, using)
	}
	f.earlyStandbys = nil
}

func (f *follower) use(ctx context.Context, next phase) {
	f.acknowledgeDrain()
	direct := f.endOfHold()
	if pool, ok := f.pool.(forgetter); ok && f.phase != holding && slices.Contains(f.earlyStandbys, f.primary.member) {
		direct = forgetFirst(pool, direct)
	}
	f.phase, f.holdEnds = next, nil
	f.call(ctx, "direct the pool", direct)
}

// forgetter is a pool that tells clients what it has learned at its first login to an address. It
// would call a server read-only for ever that it has met as a standby.
type forgetter interface {
	ForgetServer(ctx context.Context) error
}

// forgetFirst repeats ForgetServer only until that has succeeded, and runs use in any case.
func forgetFirst(pool forgetter, use func(context.Context) error) func(context.Context) error {
	hasForgotten := false
	return func(ctx context.Context) (err error) {
		if !hasForgotten {
			err = pool.ForgetServer(ctx)
			hasForgotten = err == nil
		}
		return errors.Join(err, use(ctx))
	}
}

// endOfHold returns the call of the pool that lets clients go on. On a standby they would read old
// rows, and take the errors of their writes for those of their application.
func (f *follower) endOfHold() func(context.Context) error {
	address := f.primary.address
	if pool, ok := f.pool.(Refuser); ok && f.isDemoted {
		f.log.Warn("the former primary is a standby: clients are refused", "address", address)
		return pool.Refuse
	}
	return func(ctx context.Context) error { return f.pool.Use(ctx, address) }
}

func (f *follower) acknowledgeDrain() {
	if f.acknowledge != nil {
		f.acknowledge()
		f.acknowledge = nil
	}
}

// call ends the running call of the pool, and repeats do in the background until it succeeds.
func (f *follower) call(ctx context.Context, what string, do func(context.Context) error) {
	f.stopCall()
	ctx, f.endCall = context.WithCancel(ctx)
	done := make(chan struct{})
	f.callDone = done
	go func() {
		defer close(done)
		for logged, pause := "", retryInterval; ; pause = min(2*pause, maxPoolRetryInterval) {
			err := do(ctx)
			if err == nil && logged != "" {
				f.log.Info("managed to " + what)
			}
			if err == nil || ctx.Err() != nil {
				return
			}
			if err.Error() != logged {
				f.log.Error("cannot "+what+"; trying again", "error", err)
				logged = err.Error()
			}
			select {
			case <-time.After(pause):
			case <-ctx.Done():
				return
			}
		}
	}()
}

func (f *follower) stopCall() {
	if f.endCall != nil {
		f.endCall()
	}
	if f.callDone != nil {
		<-f.callDone
	}
}

// release leaves the pool running, as nobody will end its hold.
func (f *follower) release(ctx context.Context) {
	mayHold := f.phase == holding || f.callDone != nil
	if f.stopCall(); !mayHold {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
	defer cancel()
	if err := f.endOfHold()(ctx); err != nil {
		f.log.Error("the pool may still hold its clients", "error", err)
	}
}
