package guardproc

import (
	"math"
	"time"

	"golang.org/x/sys/unix"
)

// guard is the guard process: one thread that waits for the time, the agent, its successor and the
// end of the postmaster, all at once.
type guard struct {
	proc             procReader
	observer         shutdownObserver
	ownPID           int
	formerNameThread int // the thread by which agents of earlier releases find a guard: see FormerName
	isMemoryLocked   bool

	channel     int // to the agent that started it; -1 once that is gone
	timer       int
	listener    int // for an agent that takes over; -1: none
	connections [maxConnections]int
	polls       [4 + maxConnections]unix.PollFd

	state            State
	target           target
	fast, quit, kill time.Duration
	shouldExit       bool

	// While it watches an attached start shim become a postmaster.
	refreshAt, refreshInterval time.Duration

	// While it ends a server.
	step          Step
	nextStepAt    time.Duration
	observeAt     time.Duration // when to begin observing the children, 0 once begun
	sweepInterval time.Duration
	processesLeft int
	attachCount   int
	stuckPIDs     [8]int32

	request Request
	reply   Reply
	in      [2 * RequestBytes]byte
	out     [ReplyBytes]byte
	address socketAddress
	title   []byte // the process title, overwritten in place; nil: none
}

// maxConnections limits the open connections on the listener. A new one replaces the oldest.
const maxConnections = 4

// maxAcceptsPerPass limits the connections accepted in one pass: any local process can connect.
const maxAcceptsPerPass = 64

const (
	never = time.Duration(math.MaxInt64)
	// pollIntervalWithoutPidfd is how often the postmaster is checked if there is no pidfd for it.
	pollIntervalWithoutPidfd = 100 * time.Millisecond
	// maxRequestsPerPass limits the requests read in one pass, so that a flood of them cannot keep
	// the guard from its work.
	maxRequestsPerPass = 4096
)

// run returns when the guard has nothing left to do.
func (g *guard) run() {
	for !g.shouldExit {
		g.wait()
		// Read all pending requests before checking the time. A guard that slept finds an expired
		// timer and a newer deadline together, and must not kill a healthy server.
		g.handlePendingRequests()
		if !g.shouldExit { // a dismissed guard does not fire, even at the last moment
			g.runDueSteps(now())
		}
	}
}

// nextWakeup returns when the guard must act next if no request arrives.
func (g *guard) nextWakeup() time.Duration {
	switch g.state {
	case StateReserved:
		return g.fast
	case StateArmed:
		at := g.fast
		if !g.target.hasExecuted() {
			at = min(at, g.refreshAt)
		}
		if g.target.pidfd < 0 {
			at = min(at, now()+pollIntervalWithoutPidfd)
		}
		return at
	case StateSweeping:
		return g.nextStepAt
	case StateFired:
		if g.target.pidfd < 0 && g.target.diedBefore == 0 {
			return min(g.nextStepAt, now()+pollIntervalWithoutPidfd)
		}
		return g.nextStepAt
	default:
		return never
	}
}

// wait blocks until there is an event or the timer expires.
func (g *guard) wait() {
	var spec unix.ItimerSpec
	if at := g.nextWakeup(); at != never {
		spec.Value = unix.NsecToTimespec(max(int64(at), 1)) // 0 would disarm it
	}
	_ = unix.TimerfdSettime(g.timer, unix.TFD_TIMER_ABSTIME, &spec, nil)
	n := 0
	add := func(fd int) {
		if fd >= 0 {
			g.polls[n] = unix.PollFd{Fd: int32(fd), Events: unix.POLLIN}
			n++
		}
	}
	add(g.timer)
	add(g.channel)
	add(g.listener)
	if g.target.pid != 0 && g.target.diedBefore == 0 {
		add(g.target.pidfd)
	}
	for _, c := range g.connections {
		add(c)
	}
	_, _ = unix.Poll(g.polls[:n], -1) // EINTR is as good as an event
}

// runDueSteps does what is due at t.
func (g *guard) runDueSteps(t time.Duration) {
	if g.hasLiveTarget() {
		if g.proc.isAlive(&g.target) {
			g.target.lastAlive = t
		} else {
			g.handleTargetExit(t)
		}
	}
	switch g.state {
	case StateIdle:
		g.shouldExit = g.shouldExit || g.channel < 0
	case StateReserved:
		// No process was attached in time. There is nothing to stop, and the order no longer allows
		// a start.
		if t >= g.fast {
			g.becomeIdle()
			g.notifyAgent()
			g.shouldExit = g.channel < 0
		}
	case StateArmed:
		if t >= g.fast {
			g.fire(t)
			return
		}
		if !g.target.hasExecuted() && t >= g.refreshAt {
			g.refresh(t)
		}
	case StateSweeping:
		if t >= g.nextStepAt {
			g.sweep(t)
		}
	case StateFired:
		switch {
		case t < g.nextStepAt:
		case g.target.diedBefore != 0:
			g.sweep(t)
		default:
			g.escalate(t)
		}
	}
}

// hasLiveTarget reports whether there is a postmaster that has not been seen dead.
func (g *guard) hasLiveTarget() bool {
	return g.target.pid != 0 && g.target.diedBefore == 0 && (g.state == StateArmed || g.state == StateFired)
}

// handleTargetExit begins the sweep after the postmaster has exited, by itself or at one of the
// first steps of the escalation.
func (g *guard) handleTargetExit(t time.Duration) {
	if g.state == StateArmed {
		g.state = StateSweeping
		g.notifyAgent()
	}
	g.beginSweep(t)
}

// finishSweep ends a sweep.
func (g *guard) finishSweep() {
	if g.state == StateFired {
		g.notifyAgent()
		g.shouldExit = true
		return
	}
	g.becomeIdle()
	g.notifyAgent()
	g.shouldExit = g.channel < 0
}

// becomeIdle releases the postmaster.
func (g *guard) becomeIdle() {
	if g.target.pid != 0 {
		closePidfd(g.target.pidfd)
	}
	g.target.pid, g.target.start, g.target.pidfd, g.target.diedBefore = 0, 0, -1, 0
	g.target.sharedMemory = SharedMemory{}
	g.state, g.fast, g.quit, g.kill = StateIdle, 0, 0, 0
	g.closeListener()
	g.setTitle()
}

func (g *guard) refresh(t time.Duration) {
	g.proc.refresh(&g.target)
	g.refreshInterval = min(max(2*g.refreshInterval, 5*time.Millisecond), time.Second)
	g.refreshAt = t + g.refreshInterval
}

// handle carries out g.request and fills g.reply.
func (g *guard) handle(fromAgent bool) {
	r := &g.request
	var result Result
	switch {
	case g.state == StateFired:
		result = ResultFired
	case r.Kind == KindHello, r.Kind == KindQuery:
	case r.Kind == KindDismiss:
		result = g.dismiss(r)
	case !fromAgent:
		result = ResultUnknown
	case r.Kind == KindArm:
		result = g.arm(r)
	case r.Kind == KindAttach:
		result = g.attach(r)
	case r.Kind == KindDisarm:
		result = g.disarm(r)
	default:
		result = ResultUnknown
	}
	g.fillReply(r.Kind, r.Seq, result)
}

func (g *guard) arm(r *Request) Result {
	t := now()
	if g.state == StateArmed && !g.proc.isAlive(&g.target) {
		g.handleTargetExit(t)
	}
	r.Quit = max(r.Quit, r.Fast)
	r.Kill = max(r.Kill, r.Quit)
	switch {
	case g.state == StateSweeping:
		return ResultBusy
	case g.state == StateArmed && g.target.isNamedBy(r):
		g.extendDeadlines(r)
		if r.PID != 0 {
			g.target.isStarting = false
		}
		if r.SharedMemory.Known {
			g.target.sharedMemory = r.SharedMemory
		}
		g.proc.refresh(&g.target)
		return ResultOK
	case g.state == StateArmed:
		return ResultAlive
	case t >= r.Fast:
		return ResultPast
	}
	if r.PID != 0 {
		if result := g.openTarget(r); result != ResultOK {
			return result
		}
	}
	if g.state == StateIdle {
		g.fast, g.quit, g.kill = 0, 0, 0
	}
	g.extendDeadlines(r)
	g.state = StateReserved
	if r.PID != 0 {
		g.state = StateArmed
	}
	g.setTitle()
	return ResultOK
}

// isNamedBy reports whether the order r is for t: by pid and start time or, after an attach, as the
// server that is about to be started.
func (t *target) isNamedBy(r *Request) bool {
	return r.PID == t.pid && r.Start == t.start || r.PID == 0 && t.isStarting
}

// extendDeadlines accepts later deadlines and ignores earlier ones.
func (g *guard) extendDeadlines(r *Request) {
	g.fast, g.quit, g.kill = max(g.fast, r.Fast), max(g.quit, r.Quit), max(g.kill, r.Kill)
}

func (g *guard) openTarget(r *Request) Result {
	result := g.proc.openTarget(&g.target, r, g.ownPID)
	if result == ResultOK {
		g.refreshInterval, g.refreshAt = 0, now()
		g.listen()
	}
	return result
}

func (g *guard) attach(r *Request) Result {
	switch {
	case g.state == StateArmed && r.PID == g.target.pid && r.Start == g.target.start:
		return ResultOK
	case g.state == StateSweeping:
		return ResultBusy
	case g.state != StateReserved:
		return ResultNotArmed
	case now() >= g.fast:
		return ResultPast
	}
	result := g.openTarget(r)
	if result == ResultOK {
		g.state = StateArmed
		g.setTitle()
	}
	return result
}

// disarm releases the postmaster. The request names the postmaster that the agent has seen in
// recovery. If it names none, the agent has seen the server down, and is refused if that is wrong.
func (g *guard) disarm(r *Request) Result {
	if g.state == StateArmed && !g.proc.isAlive(&g.target) {
		g.handleTargetExit(now())
	}
	switch {
	case g.state == StateSweeping:
		return ResultBusy
	case g.state == StateArmed && (r.PID != g.target.pid || r.Start != g.target.start):
		return ResultAlive
	}
	g.becomeIdle()
	return ResultOK
}

func (g *guard) dismiss(r *Request) Result {
	switch {
	case g.state == StateSweeping:
		return ResultBusy
	case g.state != StateArmed || r.PID != g.target.pid || r.Start != g.target.start:
		return ResultMismatch
	}
	g.shouldExit = true
	return ResultOK
}

func (g *guard) fillReply(kind Kind, seq uint64, result Result) {
	g.reply = Reply{
		Version: Version, Kind: kind, Seq: seq, Result: result, State: g.state,
		Locked: g.isMemoryLocked, NoPidfd: g.target.pid != 0 && g.target.pidfd < 0, Guard: g.ownPID,
		PID: g.target.pid, Start: g.target.start, Fast: g.fast, Quit: g.quit, Kill: g.kill,
		Signalled: g.step, Left: g.processesLeft, Attached: g.attachCount, Stuck: g.stuckPIDs,
	}
}

// notifyAgent sends the state to the agent without a request.
func (g *guard) notifyAgent() {
	g.fillReply(KindNotification, 0, ResultOK)
	g.send(g.channel)
}
