package guardproc

import (
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/pg/shutdownscan"
)

// The escalation stops a server in steps, each at its deadline, and then sweeps up the remaining
// processes. It never waits, so the guard keeps replying (with refusals) while it works.

const (
	minSweepInterval = time.Millisecond
	maxSweepInterval = 50 * time.Millisecond
)

// fire begins the escalation. A guard that slept past a step takes only the latest one that is due.
func (g *guard) fire(at time.Duration) {
	g.state, g.step = StateFired, StepNone
	g.proc.refresh(&g.target)
	// Start observing early, because an observation is slow on a slow machine.
	g.observeAt = max(at, g.quit-max(observeLeadTime, (g.quit-g.fast)/2))
	if at < g.quit {
		g.step = StepFast
		g.proc.signal(&g.target, unix.SIGINT)
	}
	g.escalate(at)
	g.notifyAgent()
}

// escalate takes the steps that are due and sets the time of the next call. The postmaster is still
// alive.
func (g *guard) escalate(at time.Duration) {
	switch {
	case g.step == StepNone && at >= g.kill: // the guard slept and never requested a shutdown
		g.killAll()
		return
	case at >= g.kill && (g.step == StepQuit || !g.observer.isOnlyFinishing()):
		g.killAll()
		return
	case at >= g.kill:
		g.nextStepAt = at + observeInterval
		return
	case at >= g.quit && g.step == StepQuit:
		g.nextStepAt = g.kill
		return
	case at >= g.quit && (g.step == StepNone || !g.observer.isOnlyFinishing()):
		g.step = StepQuit
		g.proc.signalAll(&g.target, unix.SIGQUIT)
		g.nextStepAt = g.kill
		g.notifyAgent()
		return
	case at >= g.quit:
		g.nextStepAt = g.kill
		return
	case g.observeAt != 0 && at >= g.observeAt:
		g.observeAt = 0
		g.observer.begin(g.target.pid, g.kill+walSenderGracePeriod)
	}
	g.nextStepAt = g.quit
	if g.observeAt != 0 {
		g.nextStepAt = g.observeAt
	}
}

// killAll is T_kill.
func (g *guard) killAll() {
	g.step = StepKill
	g.proc.signalAll(&g.target, unix.SIGKILL)
	g.beginSweep(now())
	g.notifyAgent()
}

// signalAll signals the children of the postmaster, and then itself. It waits for none of them: on
// an overloaded machine the postmaster needs a second to get the CPU, even just to stop. A process
// with SIGQUIT or SIGKILL pending runs no more of its ordinary code.
func (p *procReader) signalAll(t *target, sig unix.Signal) {
	// From now on it completes at most the system call that it is in. So it does not keep freeing
	// the pids that are listed next. A child that it is just starting gets the signal from the
	// postmaster, or from the sweep.
	p.signal(t, unix.SIGSTOP)
	if s, errno := p.stat(t.pid); errno == 0 && s.start == t.start {
		for _, kid := range p.children(t.pid) {
			_ = unix.Kill(int(kid), p.effectiveSignal(sig))
		}
	}
	p.signal(t, sig)
	p.signal(t, unix.SIGCONT)
}

// beginSweep starts the sweep. The postmaster died or was killed at t, or earlier.
func (g *guard) beginSweep(t time.Duration) {
	g.target.diedBefore = t
	g.sweepInterval = minSweepInterval
	g.sweep(t)
}

// sweep scans once for the postmaster's remaining processes and kills them. Then it schedules the
// next scan, or finishes.
func (g *guard) sweep(at time.Duration) {
	g.processesLeft = g.proc.sweep(&g.target, &g.stuckPIDs)
	g.attachCount = g.target.sharedMemory.attachCount()
	if g.processesLeft == 0 && g.attachCount == 0 {
		g.finishSweep()
		return
	}
	// Rest for as long as the scan took: with real-time priority, it keeps the CPU from the very
	// processes that it waits for.
	done := now()
	g.nextStepAt = done + max(g.sweepInterval, done-at)
	g.sweepInterval = min(2*g.sweepInterval, maxSweepInterval)
}

// sweep kills every process that t left and returns how many there were. Those that hang in the
// kernel are put into stuck.
func (p *procReader) sweep(t *target, stuck *[8]int32) (left int) {
	*stuck = [8]int32{}
	named := 0
	all := p.processes()
	for {
		pid := all.next()
		if pid == 0 {
			break
		}
		if !p.isOrphanOf(t, pid) {
			continue
		}
		left++
		s, errno := p.stat(pid)
		if errno == 0 && s.state == 'D' && named < len(stuck) {
			stuck[named] = int32(pid)
			named++
		}
		p.killOrphan(t, pid, s)
	}
	if all.errno != 0 {
		left++ // /proc cannot be read, so assume that something is left
	}
	if !p.isAlive(t) {
		return left
	}
	if s, errno := p.stat(t.pid); errno == 0 && s.state == 'D' && named < len(stuck) {
		stuck[named] = int32(t.pid)
	}
	return left + 1
}

// killOrphan kills pid, unless the pid was reused since it was seen.
func (p *procReader) killOrphan(t *target, pid int, seen procStat) {
	fd, errno := openPidfd(pid)
	if errno == 0 {
		if p.isOrphanOf(t, pid) {
			_ = signalPidfd(fd, p.effectiveSignal(unix.SIGKILL))
		}
		closeFile(fd)
		return
	}
	if s, errno := p.stat(pid); errno == 0 && s.start == seen.start {
		_ = unix.Kill(pid, p.effectiveSignal(unix.SIGKILL))
	}
}

// isOrphanOf reports whether pid is a process of the dead postmaster t: it has the same user,
// executable and working directory, and is not part of a server that was started since. A process
// that started before the postmaster was last seen alive is certainly old. One that started between
// then and the moment the death was noticed (a long time, if the guard was frozen) is judged by its
// title and its parent.
func (p *procReader) isOrphanOf(t *target, pid int) bool {
	if pid == t.pid || t.exe.n == 0 || !p.hasSameExeAndDir(t, pid) {
		return false
	}
	uid, _, errno := p.owner(pid)
	if errno != 0 || uid != unix.Geteuid() {
		return false
	}
	s, errno := p.stat(pid)
	switch {
	case errno != 0 || s.isZombie() || s.start > toClockTicks(t.diedBefore):
		return false
	case s.start < toClockTicks(t.lastAlive):
		return true
	}
	title, errno := p.read(pid, "cmdline")
	if errno != 0 || !shutdownscan.HasTitle(title) {
		// It looks like a newer postmaster. If it is a child without a title yet, the next scan
		// finds it.
		return false
	}
	parent := s.parent
	if parent == t.pid || !p.hasSameExeAndDir(t, parent) {
		return true
	}
	title, errno = p.read(parent, "cmdline")
	return errno != 0 || shutdownscan.HasTitle(title) // its parent is not a newer postmaster
}

// hasSameExeAndDir reports whether pid runs the executable of t in the working directory of t.
func (p *procReader) hasSameExeAndDir(t *target, pid int) bool {
	n, errno := p.readLink(pid, "exe", p.text[:])
	if errno != 0 || !isSamePath(p.text[:n], t.exe.bytes()) {
		return false
	}
	n, errno = p.readLink(pid, "cwd", p.text[:])
	if errno != 0 || !isSamePath(p.text[:n], t.dir.bytes()) {
		return false
	}
	n, errno = p.readLink(pid, "ns/mnt", p.text[:])
	return errno != 0 || t.mountNamespace.n == 0 || isSamePath(p.text[:n], t.mountNamespace.bytes())
}

func hasPrefix(b, prefix []byte) bool {
	return len(b) >= len(prefix) && string(b[:len(prefix)]) == string(prefix)
}
