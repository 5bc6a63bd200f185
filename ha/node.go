package ha

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/findings"
	"github.com/tanist-ha/tanist/ha/internal/report"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/internal/log/logqueue"
	"github.com/tanist-ha/tanist/internal/pg/superseded"
	"github.com/tanist-ha/tanist/internal/version"
	"github.com/tanist-ha/tanist/internal/wrapper"
)

// Node runs one member of a cluster: a Machine, and the goroutines that carry out its requests.
type Node struct {
	cfg      Config
	machine  *Machine // owned by Run
	store    StoreLane
	clock    eventClock
	events   chan Event
	acks     chan Event // acknowledgements of the fence
	status   atomic.Pointer[Status]
	explain  atomic.Pointer[Explanation]
	changed  atomic.Pointer[chan struct{}] // closed at the next publication
	commands struct {
		sync.Mutex
		next    uint64
		waiting map[uint64]chan Answer
	}
	runningTask struct { // cancels the running task; owned by Run
		id     uint64
		cancel context.CancelCauseFunc
	}
	storeRequest struct { // cancels the request to the store; owned by Run
		id     uint64
		cancel context.CancelCauseFunc
	}
	requestGroup    sync.WaitGroup // requests in progress, except those of taskGroup
	taskGroup       sync.WaitGroup // polls, and the task, which cannot always be cancelled
	hasRun          atomic.Bool    // Run was called
	ended           chan struct{}  // closed after the last decision: no more events or replies
	callbacks       callbackState
	roles           roleChain
	absent          absentMembers
	membersAt       time.Time // the last read that rememberMembers has passed on
	loggedDecisions int       // entries of the machine's history that were passed to the decision log
	decisionLog     decisionLog
	patroniLog      report.PatroniLog
	cached          cachedConfig
	findings        nodeFindings
	routers         routers
	walOffers       sync.Map // the postgres.Position up to which each token gets WAL
	// loggedHarmless are the current notices about harmless keys, which were logged.
	loggedHarmless []string
	wrapperNotices []string // about wrappers that hide methods of a port

	betweenEvents chan func() // functions that Run calls while it decides nothing

	recorded    uint64        // entries given to the Recorder
	skew        time.Duration // of the wall clock, at the last event
	isSkewKnown bool          // skew is known

	supersedeConfigure func() // marks the latest Configure; owned by Run
}

// NewNode checks cfg and returns a node that does nothing until Run.
func NewNode(cfg Config) (*Node, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if cfg.StartID == "" {
		cfg.StartID = rand.Text()
	}
	cfg.Version, cfg.Logger = cmp.Or(cfg.Version, PatroniVersion), logqueue.Wrap(cfg.Logger)
	cfg.Release = cmp.Or(cfg.Release, version.Release)
	cfg.warnOnScopeMismatch()
	cfg.passFence()
	raw, isCached := cfg.BootstrapConfig, false
	if cfg.Cache != nil {
		if c := cfg.Cache.Load(); c != nil {
			raw, isCached = c, true
		}
	}
	settings, err := cfg.Parse(raw)
	if err != nil {
		return nil, err
	}
	n := &Node{
		cfg:         cfg,
		events:      make(chan Event, 256),
		acks:        make(chan Event, 1),
		cached:      cachedConfig{raw: raw},
		ended:       make(chan struct{}),
		decisionLog: decisionLog{log: cfg.Logger},
	}
	n.wrapperNotices = cfg.wrapperNotices()
	for _, notice := range n.wrapperNotices {
		cfg.Logger.Warn(notice)
	}
	n.findings.publisher.Member = cfg.Name
	n.findings.namesake = findings.Namesake{Member: cfg.Name, APIURL: cfg.APIURL}
	n.betweenEvents = make(chan func())
	n.routers.changed, n.routers.drained = make(chan struct{}, 1), make(chan uint64, 1)
	n.commands.waiting = map[uint64]chan Answer{}
	n.machine = NewMachine(cfg.self(), settings, raw, cfg.Rules)
	n.store = StoreLane{Store: cfg.Store, Parse: cfg.Parse, Raw: raw, name: cfg.Name, apiURL: cfg.APIURL}
	c := make(chan struct{})
	n.changed.Store(&c)
	n.machine.view.Internal.WasMember = isCached
	n.machine.view.Internal.CacheWasEmpty = cfg.Cache != nil && !isCached
	n.machine.view.Internal.WatchdogLeftRunning = cfg.isWatchdogRunning()
	n.publish(cfg.Clock.Now(), time.Time{})
	return n, nil
}

// self is what never changes about the node.
func (c *Config) self() Self {
	watchdog := ""
	if c.Watchdog != nil {
		watchdog = c.Watchdog.Describe()
	}
	return Self{
		Watchdog: watchdog,
		Name:     c.Name,
		Scope:    c.Scope,
		Version:  c.Version,
		Release:  c.Release,
		StartID:  c.StartID,
		ConnURL:  c.ConnURL,
		APIURL:   c.APIURL,
		ProxyURL: c.ProxyURL,
		Started:  c.Clock.Now(),
		CanFound: c.BootstrapConfig != nil && !c.NeverBootstrap,
		Fence:    c.Fence.Describe(),
		Fenced:   !isUnfenced(c.Fence),

		NeverBootstrap: c.NeverBootstrap,
		EmbeddedStore:  c.EmbeddedStore,
	}
}

// Run runs the node until ctx ends. Then it stops the server cleanly, hands over, and returns. It
// returns an error only if continuing would be wrong ([ErrOtherCluster], [ErrNameTaken], a failed
// bootstrap), or if the clean shutdown takes too long ([ErrShutdownTimeout]). PostgreSQL is then
// left as it was. A node runs only once.
//
// If a panic unwinds Run, the node has ended: see "Panics" in the comment of the package.
func (n *Node) Run(ctx context.Context) error {
	if n.hasRun.Swap(true) {
		return errors.New("run the node: it is already running, or has run; create a new one")
	}
	// A first agent may have waited for the DCS since NewNode (safety 11.5). That must not use up
	// the time in which it has to get the leader key for a primary that it finds running.
	if v := &n.machine.view; v.Internal.CacheWasEmpty {
		v.Self.Started = n.cfg.Clock.Now()
	}
	defer logqueue.Flush(n.cfg.Logger)
	defer n.startRoleCallbacks()()
	root, stop := context.WithCancelCause(context.WithoutCancel(ctx))
	defer stop(ErrStopped)
	err := n.loop(ctx, root)
	if errors.Is(err, ErrShutdownTimeout) {
		stop(ErrStopped)
		n.requestGroup.Wait()
		n.waitTask(cancelledTaskGrace)
		return err
	}
	n.requestGroup.Wait() // the last decision may have begun a request to the store
	stop(ErrStopped)
	n.taskGroup.Wait()
	return err
}

// cancelledTaskGrace is how long Run waits for a cancelled task after the shutdown has timed out. A
// task past its point of no return ends later, and its result is dropped.
const cancelledTaskGrace = time.Second

// loop takes events one by one until the machine is done.
func (n *Node) loop(ctx, root context.Context) error {
	defer close(n.ended) // also after a panic, so that no caller waits for this node any longer
	exits, disturbed := n.cfg.Postgres.Exits(), n.cfg.Postgres.Disturbed()
	hints, lost := n.cfg.Store.Hints(), n.cfg.Fence.Lost()
	done := ctx.Done()
	var giveUp <-chan struct{}
	next := n.step(root, Tick{})
	timer := loopTimer{clock: n.cfg.Clock}
	defer timer.stop()
	for !n.machine.view.Done {
		var e Event
		select {
		case e = <-n.acks:
			// Acknowledgements come before the timer, so that an agent that briefly had no CPU does
			// not stop a guarded server.
		default:
			select {
			case <-timer.at(next):
				timer.stop()
				e = Tick{}
			case e = <-n.acks:
			case e = <-n.events:
			case x := <-exits:
				e = Exited{Exit: x}
			case p := <-disturbed:
				e = Disturbed{Postmaster: p}
			case h := <-hints:
				e = Hinted{Hint: h}
			case loss := <-lost:
				e = FenceLost{Loss: loss}
			case <-n.routers.changed:
				e = n.routers.event()
			case f := <-n.betweenEvents:
				f()
				continue
			case <-done:
				done, e = nil, ShutdownAsked{}
				if t := n.cfg.ShutdownTimeout; t > 0 {
					fired, free := n.cfg.Clock.At(n.Now().Add(t))
					defer free()
					giveUp = fired
				}
			case <-giveUp:
				return ErrShutdownTimeout
			}
		}
		next = n.step(root, e)
		if id, found := n.findAbandonedCommand(); found {
			next = n.step(root, CommandDropped{ID: id})
		}
	}
	if p := n.machine.view.Fatal; p != "" {
		return fatalError{p, fatalKinds[n.machine.last.Reason.Rule]}
	}
	return nil
}

// waitTask waits for the task in progress, at most for d.
func (n *Node) waitTask(d time.Duration) {
	idle := make(chan struct{})
	go func() { n.taskGroup.Wait(); close(idle) }()
	late, release := n.cfg.Clock.At(n.cfg.Clock.Now().Add(d))
	defer release()
	select {
	case <-idle:
	case <-late:
	}
}

// step handles one event, preceded by a jump of the wall clock if there was one, and followed by
// the change of the findings that it causes.
func (n *Node) step(root context.Context, e Event) time.Time {
	if jump, ok := n.detectClockJump(); ok {
		n.handleEvent(root, jump)
		n.cfg.Logger.Warn(n.machine.view.ClockJump.String(), "event", "clock-jump")
	}
	next := n.handleEvent(root, e)
	if update, changed := n.findingsForKey(); changed {
		next = n.handleEvent(root, update)
	}
	return next
}

// handleEvent passes e to the machine, publishes the result, and begins the requests.
func (n *Node) handleEvent(root context.Context, e Event) time.Time {
	now := n.clock.next(n.cfg.Clock.Now())
	var start *Checkpoint
	if n.cfg.Recorder != nil && n.recorded%checkpointEvery == 0 {
		start = n.machine.Checkpoint()
	}
	overruns := n.machine.Overruns()
	requests, next := n.machine.Step(now, e)
	if n.machine.Overruns() != overruns && n.machine.refusal == "" { // a refusal is logged as a decision
		n.logOverrun(e, next.Sub(now))
	}
	if n.cfg.Recorder != nil {
		n.recorded++
		n.cfg.Recorder.Record(n.machine.Entry(now, e, requests, start))
	}
	n.logStep(requests)
	n.publish(now, next)
	n.logFindings(now)
	for _, r := range requests {
		n.begin(root, r)
	}
	if c := &n.machine.view.Configured; c.Sent != c.Version && n.supersedeConfigure != nil {
		n.supersedeConfigure()
	}
	n.saveConfig(now)
	return next
}

// begin carries out r, on a goroutine that ends with it.
func (n *Node) begin(root context.Context, r Request) {
	switch a := r.Action.(type) {
	case Reply:
		n.reply(r.Sent, a)
		return
	case CancelTask:
		if n.runningTask.id == a.Task {
			n.runningTask.cancel(errors.New(a.Cause))
		}
		return
	case EndDrain:
		n.routers.endDrain(a.Task)
		return
	case GiveUpRequest:
		if n.storeRequest.id == a.Request {
			n.storeRequest.cancel(errors.New(a.Cause))
		}
		return
	case KillServer:
		n.requestGroup.Go(func() {
			if err := n.cfg.Postgres.Kill(a.Cause); err != nil {
				n.cfg.Logger.Error("the server could not be killed", "error", err)
			}
		})
		return
	}
	if state.LaneOf(r.Action) == LaneNow {
		return // it is done
	}
	ctx, cancel := context.WithCancelCause(root)
	if _, ok := r.Action.(Configure); ok {
		ctx, n.supersedeConfigure = superseded.With(ctx)
	}
	group := &n.requestGroup
	if _, ok := r.Action.(RunTask); ok {
		n.runningTask.id, n.runningTask.cancel = r.ID, cancel
		group = &n.taskGroup
	}
	if state.LaneOf(r.Action) == state.LanePeer {
		group = &n.taskGroup // Run cancels it at its end, when nobody needs the answer
	}
	if state.LaneOf(r.Action) == LaneStore {
		n.storeRequest.id, n.storeRequest.cancel = r.ID, cancel
	}
	group.Go(func() {
		defer cancel(nil)
		if _, ok := r.Action.(ReleaseKey); ok {
			n.awaitCallbacks(ctx)
		}
		if !r.Deadline.IsZero() {
			var end context.CancelFunc
			ctx, end = context.WithTimeout(ctx, r.Deadline.Sub(r.Sent))
			defer end()
		}
		e, to := n.perform(ctx, r), n.events
		if state.LaneOf(r.Action) == LaneFence {
			to = n.acks
		}
		n.send(to, e)
	})
}

// awaitCallbacks waits up to a second until the notified callback commands have started.
func (n *Node) awaitCallbacks(ctx context.Context) {
	if hooks, ok := wrapper.As[startWaiter](n.cfg.Hooks); ok {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		hooks.WaitStarted(ctx)
	}
}

// send hands an event to Run, unless the node has ended.
func (n *Node) send(to chan<- Event, e Event) {
	select {
	case to <- e:
	case <-n.ended:
	}
}

// poll asks one member.
func (n *Node) poll(ctx context.Context, a PollPeer) PeerAnswer {
	answers := n.cfg.Peers.Poll(ctx, []dcs.Member{a.Member})
	if len(answers) != 1 {
		return PeerAnswer{Name: a.Member.Name, Problem: "no answer"}
	}
	answers[0].Name = a.Member.Name
	return answers[0]
}

// eventClock dates a node's events. The rules order facts by their times, so no two events may have
// the same one, although a fake or coarse Clock gives the same reading twice.
type eventClock struct {
	mu   sync.Mutex
	last time.Time
}

// next is the time of a new event: the reading, or a nanosecond after the last event.
func (c *eventClock) next(reading time.Time) time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !reading.After(c.last) {
		reading = c.last.Add(time.Nanosecond)
	}
	c.last = reading
	return reading
}

// now is the reading, but not before the last event.
func (c *eventClock) now(reading time.Time) time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	if reading.Before(c.last) {
		return c.last
	}
	return reading
}
