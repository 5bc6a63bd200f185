package guard

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/guard/internal/guardproc"
	"github.com/tanist-ha/tanist/internal/log/logqueue"
	"github.com/tanist-ha/tanist/postgres"
)

// Config is what New needs.
type Config struct {
	// Executable is a program whose main calls Main. Empty means this program, even after its file
	// was replaced.
	Executable string
	// Boottime converts a time of the node's clock to CLOCK_BOOTTIME. Pass
	// bootclock.Clock.Boottime.
	Boottime func(time.Time) time.Duration
	Logger   *slog.Logger // nil discards the log
	// CountFile is the absolute path of a file that gets one byte longer whenever a guard has
	// stopped the server, so that the next agent learns of it: see FiredEarlier. It may be empty.
	CountFile string
}

// Guard is the agent's side of a guard process. It implements ha.Fence. It is made by New and is
// safe for concurrent use; orders are carried out one after the other.
type Guard struct {
	cfg  Config
	log  *slog.Logger
	lost chan ha.FenceLoss

	takeoverTimeout time.Duration // how long the guard of another agent may take to reply

	orderLock        chan struct{} // a lock, held while an order is carried out, and by Close
	closed           bool          // protected by orderLock
	target           postgres.Postmaster
	targetIsStarting bool // target was attached, and orders do not name its pid yet
	memoryLookup     *sharedMemoryLookup
	goroutines       sync.WaitGroup
	lifetime         context.Context // ends with Close
	cancelLifetime   context.CancelFunc

	firedEarlier atomic.Uint64
	wasArmed     context.Context // ends when the first order has been carried out
	noteArmed    context.CancelFunc

	mu            sync.Mutex
	current       *process            // the idle or armed guard, nil if none could be started
	armed         bool                // current has acknowledged an order and was not disarmed
	lastFired     *process            // a guard reports more than once that it has fired
	noGuardReason string              // why current is nil
	startedByUs   postgres.Postmaster // a server that this agent started, so no other guard has it
	priorityError error               // see PriorityError
	// spare is an idle guard, ready to replace one that dies or does not reply. It may be nil.
	spare *process
	// spareStarting is closed when the start of a spare succeeds or fails. It is nil if no spare is
	// being started.
	spareStarting chan struct{}
}

var _ ha.Fence = (*Guard)(nil)

// New starts an idle guard process, so that it is ready when it is needed, and begins to start a
// spare one. Starting a program takes ten milliseconds of CPU time, and many times longer on a busy
// machine.
func New(c Config) (*Guard, error) {
	if c.Boottime == nil {
		return nil, errors.New("guard: Boottime is nil: pass bootclock.Clock.Boottime of the node's clock")
	}
	if c.Executable == "" {
		c.Executable = selfExecutable
	}
	c.Logger = logqueue.Wrap(c.Logger)
	g := &Guard{
		cfg:             c,
		log:             c.Logger,
		lost:            make(chan ha.FenceLoss, 16),
		takeoverTimeout: defaultTakeoverTimeout,
		orderLock:       make(chan struct{}, 1),
	}
	g.lifetime, g.cancelLifetime = context.WithCancel(context.Background())
	g.wasArmed, g.noteArmed = context.WithCancel(context.Background())
	p, err := g.start(g.lifetime)
	if err != nil {
		g.cancelLifetime()
		g.goroutines.Wait()
		if errors.Is(err, errNoReply) { // only here: once a guard has replied, Main is known to run
			err = fmt.Errorf("%w (hint: does the main of %s begin with guard.Main()?)", err, c.Executable)
		}
		return nil, err
	}
	g.setCurrent(p)
	g.prepareSpare()
	if c.CountFile != "" {
		if err := g.readCount(); err != nil {
			g.log.Warn("stops of the server by earlier guards cannot be counted", "error", err)
		}
		go g.followCount()
	}
	return g, nil
}

// startAttempts limits the attempts to start a guard that is killed before its first reply.
// Whatever killed one, an operator or a lack of memory, rarely kills the next.
const startAttempts = 3

// start starts an idle guard process.
func (g *Guard) start(ctx context.Context) (*process, error) {
	p, err := startProcess(ctx, g.cfg, g.handleNotification, func(f func()) { g.goroutines.Go(f) })
	for n := 1; errors.Is(err, errKilled) && n < startAttempts; n++ {
		g.log.Warn("a guard was killed while it started; starting another", "error", err)
		p, err = startProcess(ctx, g.cfg, g.handleNotification, func(f func()) { g.goroutines.Go(f) })
	}
	if err != nil {
		return nil, err
	}
	g.goroutines.Go(func() { g.watch(p) })
	err = raisePriority(p.pid)
	g.mu.Lock()
	defer g.mu.Unlock()
	g.priorityError = err
	return p, nil
}

// watch waits for p to exit, reports the loss if it was armed, and replaces it.
func (g *Guard) watch(p *process) {
	<-p.gone
	g.mu.Lock()
	mine, armed := g.current == p, g.armed
	switch {
	case mine:
		g.current, g.spare, g.armed = g.spare, nil, false
		g.noGuardReason = "the guard process has ended: " + p.exitStatus()
	case g.spare == p:
		g.spare = nil
	}
	g.mu.Unlock()
	if !mine || p.exitStatus() == "" { // it was replaced or released
		return
	}
	if armed && p.state().State != guardproc.StateFired {
		g.reportLoss(ha.FenceLoss{Cause: fmt.Sprintf("guard %d has died (%s)", p.pid, p.exitStatus())})
	}
	if g.currentProcess() != nil {
		return // the next order starts a new spare, so the two do not compete for the CPU
	}
	g.orderLock <- struct{}{}
	defer func() { <-g.orderLock }()
	if g.closed || g.currentProcess() != nil {
		return
	}
	fresh, err := g.start(g.lifetime)
	if err != nil {
		g.log.Error("no guard could be started in place of one that ended", "error", err)
		return
	}
	g.setCurrent(fresh)
}

// prepareSpare begins to start a spare guard if there is none.
func (g *Guard) prepareSpare() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.spare != nil || g.spareStarting != nil || g.lifetime.Err() != nil {
		return
	}
	g.spareStarting = make(chan struct{})
	g.goroutines.Go(func() {
		p, err := g.start(g.lifetime)
		g.mu.Lock()
		wanted := err == nil && g.lifetime.Err() == nil && p.isAlive()
		if wanted {
			g.spare = p
		}
		close(g.spareStarting)
		g.spareStarting = nil
		g.mu.Unlock()
		switch {
		case err != nil && g.lifetime.Err() == nil:
			g.log.Warn("no spare guard could be started", "error", err)
		case err == nil && !wanted:
			p.kill()
		}
	})
}

// replacementFor returns a guard to replace p: the one that has already replaced it, else the
// spare, else a new one (fresh is then true).
func (g *Guard) replacementFor(ctx context.Context, p *process) (other *process, fresh bool, err error) {
	g.mu.Lock()
	other = g.current
	if other == nil || other == p || !other.isAlive() {
		other, g.spare = g.spare, nil
	}
	g.mu.Unlock()
	if other != nil && other.isAlive() {
		return other, false, nil
	}
	other, err = g.start(ctx)
	return other, true, err
}

// handleNotification handles a state change that a guard reports by itself. It must not block.
func (g *Guard) handleNotification(p *process, r guardproc.Reply) {
	g.mu.Lock()
	mine, armed, isNews := g.current == p, g.armed, g.lastFired != p
	if r.State == guardproc.StateFired {
		g.lastFired = p
	}
	if mine && (r.State == guardproc.StateFired || r.State == guardproc.StateIdle) {
		g.armed = false
	}
	g.mu.Unlock()
	switch {
	case r.State == guardproc.StateFired && mine && armed:
		cause := fmt.Sprintf("guard %d is terminating postmaster %d: its deadline has passed", p.pid, r.PID)
		g.log.Error("the guard has fired", "guard", p.pid, "pid", r.PID)
		g.reportLoss(ha.FenceLoss{Cause: cause, Fired: true})
	case r.State == guardproc.StateFired && isNews:
		g.log.Error("the guard has fired, on an order that it confirmed too late", "guard", p.pid, "pid", r.PID)
	case r.State == guardproc.StateSweeping:
		g.log.Info("the postmaster exited; its guard removes any remaining processes", "guard", p.pid, "pid", r.PID)
	}
}

// reportLoss never blocks. If the channel is full, it drops the oldest loss.
func (g *Guard) reportLoss(l ha.FenceLoss) {
	for {
		select {
		case g.lost <- l:
			return
		default:
		}
		select {
		case <-g.lost:
		default:
		}
	}
}

// Lost reports when an armed guard process dies or fires.
func (g *Guard) Lost() <-chan ha.FenceLoss { return g.lost }

// Describe says which process guards, and what it lacks: "guard 4711", "guard 4711, not locked in
// memory".
func (g *Guard) Describe() string {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.current == nil {
		return "no guard: " + g.noGuardReason
	}
	text := fmt.Sprintf("guard %d", g.current.pid)
	r := g.current.state()
	if !r.Locked {
		text += ", not locked in memory"
	}
	if r.NoPidfd {
		text += ", without pidfd"
	}
	return text
}

// closeTimeout limits how long Close waits for a guard process that is being started. If the disk
// that holds the program hangs, the start cannot be interrupted.
const closeTimeout = 5 * time.Second

// Close releases the guard process: an idle one exits, an armed one keeps guarding its server. It
// must be the last call. It fails if a replacement guard is being started from a disk that hangs.
func (g *Guard) Close() error {
	g.cancelLifetime()
	stillStarting := errors.New("a guard process that is being started does not run")
	ctx, cancel := context.WithTimeoutCause(context.Background(), closeTimeout, stillStarting)
	defer cancel()
	if err := g.lockOrders(ctx); err != nil {
		return fmt.Errorf("close the guard: %w", err)
	}
	g.closed = true
	g.mu.Lock()
	p, spare := g.current, g.spare
	g.current, g.spare = nil, nil
	g.noGuardReason = "closed"
	g.mu.Unlock()
	if spare != nil {
		spare.kill()
	}
	if p != nil {
		if p.state().State == guardproc.StateIdle {
			p.kill()
		} else {
			p.release()
		}
	}
	<-g.orderLock
	done := make(chan struct{})
	go func() {
		defer close(done)
		g.goroutines.Wait()
	}()
	select {
	case <-done:
	case <-ctx.Done(): // the starting guard was never armed, so it exits when the disk is back
	}
	return nil
}

// lockOrders waits until no other order is in progress, and takes orderLock.
func (g *Guard) lockOrders(ctx context.Context) error {
	select {
	case g.orderLock <- struct{}{}:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	if g.closed {
		<-g.orderLock
		return errors.New("the guard is closed")
	}
	return nil
}

func (g *Guard) currentProcess() *process {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.current
}

func (g *Guard) setCurrent(p *process) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.current, g.armed, g.noGuardReason = p, false, ""
}

func (g *Guard) setArmed(p *process, armed bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.current == p {
		g.armed = armed
	}
}
