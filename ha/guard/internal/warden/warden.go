package warden

import (
	"math"
	"time"

	"golang.org/x/sys/unix"
)

// warden is the guard process: one thread that waits for the time, the agent, its successor and the
// end of the postmaster, all at once.
type warden struct {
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
func (w *warden) run() {
	for !w.shouldExit {
		w.wait()
		// Read all pending requests before checking the time. A guard that slept finds an expired
		// timer and a newer deadline together, and must not kill a healthy server.
		w.handlePendingRequests()
		if !w.shouldExit { // a dismissed guard does not fire, even at the last moment
			w.runDueSteps(now())
		}
	}
}

// nextWakeup returns when the guard must act next if no request arrives.
func (w *warden) nextWakeup() time.Duration {
	switch w.state {
	case StateReserved:
		return w.fast
	case StateArmed:
		at := w.fast
		if !w.target.hasExecuted() {
			at = min(at, w.refreshAt)
		}
		if w.target.pidfd < 0 {
			at = min(at, now()+pollIntervalWithoutPidfd)
		}
		return at
	case StateSweeping:
		return w.nextStepAt
	case StateFired:
		if w.target.pidfd < 0 && w.target.diedBefore == 0 {
			return min(w.nextStepAt, now()+pollIntervalWithoutPidfd)
		}
		return w.nextStepAt
	default:
		return never
	}
}

// wait blocks until there is an event or the timer expires.
func (w *warden) wait() {
	var spec unix.ItimerSpec
	if at := w.nextWakeup(); at != never {
		spec.Value = unix.NsecToTimespec(max(int64(at), 1)) // 0 would disarm it
	}
	_ = unix.TimerfdSettime(w.timer, unix.TFD_TIMER_ABSTIME, &spec, nil)
	n := 0
	add := func(fd int) {
		if fd >= 0 {
			w.polls[n] = unix.PollFd{Fd: int32(fd), Events: unix.POLLIN}
			n++
		}
	}
	add(w.timer)
	add(w.channel)
	add(w.listener)
	if w.target.pid != 0 && w.target.diedBefore == 0 {
		add(w.target.pidfd)
	}
	for _, c := range w.connections {
		add(c)
	}
	_, _ = unix.Poll(w.polls[:n], -1) // EINTR is as good as an event
}

// runDueSteps does what is due at t.
func (w *warden) runDueSteps(t time.Duration) {
	if w.hasLiveTarget() {
		if w.proc.isAlive(&w.target) {
			w.target.lastAlive = t
		} else {
			w.handleTargetExit(t)
		}
	}
	switch w.state {
	case StateIdle:
		w.shouldExit = w.shouldExit || w.channel < 0
	case StateReserved:
		// No process was attached in time. There is nothing to stop, and the order no longer allows
		// a start.
		if t >= w.fast {
			w.becomeIdle()
			w.notifyAgent()
			w.shouldExit = w.channel < 0
		}
	case StateArmed:
		if t >= w.fast {
			w.fire(t)
			return
		}
		if !w.target.hasExecuted() && t >= w.refreshAt {
			w.refresh(t)
		}
	case StateSweeping:
		if t >= w.nextStepAt {
			w.sweep(t)
		}
	case StateFired:
		switch {
		case t < w.nextStepAt:
		case w.target.diedBefore != 0:
			w.sweep(t)
		default:
			w.escalate(t)
		}
	}
}

// hasLiveTarget reports whether there is a postmaster that has not been seen dead.
func (w *warden) hasLiveTarget() bool {
	return w.target.pid != 0 && w.target.diedBefore == 0 && (w.state == StateArmed || w.state == StateFired)
}

// handleTargetExit begins the sweep after the postmaster has exited, by itself or at one of the
// first steps of the escalation.
func (w *warden) handleTargetExit(t time.Duration) {
	if w.state == StateArmed {
		w.state = StateSweeping
		w.notifyAgent()
	}
	w.beginSweep(t)
}

// finishSweep ends a sweep.
func (w *warden) finishSweep() {
	if w.state == StateFired {
		w.notifyAgent()
		w.shouldExit = true
		return
	}
	w.becomeIdle()
	w.notifyAgent()
	w.shouldExit = w.channel < 0
}

// becomeIdle releases the postmaster.
func (w *warden) becomeIdle() {
	if w.target.pid != 0 {
		closePidfd(w.target.pidfd)
	}
	w.target.pid, w.target.start, w.target.pidfd, w.target.diedBefore = 0, 0, -1, 0
	w.target.sharedMemory = SharedMemory{}
	w.state, w.fast, w.quit, w.kill = StateIdle, 0, 0, 0
	w.closeListener()
	w.setTitle()
}

func (w *warden) refresh(t time.Duration) {
	w.proc.refresh(&w.target)
	w.refreshInterval = min(max(2*w.refreshInterval, 5*time.Millisecond), time.Second)
	w.refreshAt = t + w.refreshInterval
}

// handle carries out w.request and fills w.reply.
func (w *warden) handle(fromAgent bool) {
	r := &w.request
	var result Result
	switch {
	case w.state == StateFired:
		result = ResultFired
	case r.Kind == KindHello, r.Kind == KindQuery:
	case r.Kind == KindDismiss:
		result = w.dismiss(r)
	case !fromAgent:
		result = ResultUnknown
	case r.Kind == KindArm:
		result = w.arm(r)
	case r.Kind == KindAttach:
		result = w.attach(r)
	case r.Kind == KindDisarm:
		result = w.disarm(r)
	default:
		result = ResultUnknown
	}
	w.fillReply(r.Kind, r.Seq, result)
}

func (w *warden) arm(r *Request) Result {
	t := now()
	if w.state == StateArmed && !w.proc.isAlive(&w.target) {
		w.handleTargetExit(t)
	}
	r.Quit = max(r.Quit, r.Fast)
	r.Kill = max(r.Kill, r.Quit)
	switch {
	case w.state == StateSweeping:
		return ResultBusy
	case w.state == StateArmed && w.target.isNamedBy(r):
		w.extendDeadlines(r)
		if r.PID != 0 {
			w.target.isStarting = false
		}
		if r.SharedMemory.Known {
			w.target.sharedMemory = r.SharedMemory
		}
		w.proc.refresh(&w.target)
		return ResultOK
	case w.state == StateArmed:
		return ResultAlive
	case t >= r.Fast:
		return ResultPast
	}
	if r.PID != 0 {
		if result := w.openTarget(r); result != ResultOK {
			return result
		}
	}
	if w.state == StateIdle {
		w.fast, w.quit, w.kill = 0, 0, 0
	}
	w.extendDeadlines(r)
	w.state = StateReserved
	if r.PID != 0 {
		w.state = StateArmed
	}
	w.setTitle()
	return ResultOK
}

// isNamedBy reports whether the order r is for t: by pid and start time or, after an attach, as the
// server that is about to be started.
func (t *target) isNamedBy(r *Request) bool {
	return r.PID == t.pid && r.Start == t.start || r.PID == 0 && t.isStarting
}

// extendDeadlines accepts later deadlines and ignores earlier ones.
func (w *warden) extendDeadlines(r *Request) {
	w.fast, w.quit, w.kill = max(w.fast, r.Fast), max(w.quit, r.Quit), max(w.kill, r.Kill)
}

func (w *warden) openTarget(r *Request) Result {
	result := w.proc.openTarget(&w.target, r, w.ownPID)
	if result == ResultOK {
		w.refreshInterval, w.refreshAt = 0, now()
		w.listen()
	}
	return result
}

func (w *warden) attach(r *Request) Result {
	switch {
	case w.state == StateArmed && r.PID == w.target.pid && r.Start == w.target.start:
		return ResultOK
	case w.state == StateSweeping:
		return ResultBusy
	case w.state != StateReserved:
		return ResultNotArmed
	case now() >= w.fast:
		return ResultPast
	}
	result := w.openTarget(r)
	if result == ResultOK {
		w.state = StateArmed
		w.setTitle()
	}
	return result
}

// disarm releases the postmaster. The request names the postmaster that the agent has seen in
// recovery. If it names none, the agent has seen the server down, and is refused if that is wrong.
func (w *warden) disarm(r *Request) Result {
	if w.state == StateArmed && !w.proc.isAlive(&w.target) {
		w.handleTargetExit(now())
	}
	switch {
	case w.state == StateSweeping:
		return ResultBusy
	case w.state == StateArmed && (r.PID != w.target.pid || r.Start != w.target.start):
		return ResultAlive
	}
	w.becomeIdle()
	return ResultOK
}

func (w *warden) dismiss(r *Request) Result {
	switch {
	case w.state == StateSweeping:
		return ResultBusy
	case w.state != StateArmed || r.PID != w.target.pid || r.Start != w.target.start:
		return ResultMismatch
	}
	w.shouldExit = true
	return ResultOK
}

func (w *warden) fillReply(kind Kind, seq uint64, result Result) {
	w.reply = Reply{
		Version: Version, Kind: kind, Seq: seq, Result: result, State: w.state,
		Locked: w.isMemoryLocked, NoPidfd: w.target.pid != 0 && w.target.pidfd < 0, Guard: w.ownPID,
		PID: w.target.pid, Start: w.target.start, Fast: w.fast, Quit: w.quit, Kill: w.kill,
		Signalled: w.step, Left: w.processesLeft, Attached: w.attachCount, Stuck: w.stuckPIDs,
	}
}

// notifyAgent sends the state to the agent without a request.
func (w *warden) notifyAgent() {
	w.fillReply(KindNotification, 0, ResultOK)
	w.send(w.channel)
}
