package guardproc

import (
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/pg/shutdownscan"
)

// The guard observes a server that it is stopping at these intervals. Package shutdownscan decides
// from the observations whether the server is only finishing its shutdown.
const (
	observeInterval = 100 * time.Millisecond
	observeLeadTime = 100 * time.Millisecond // minimum time from the first observation to the verdict
	maxVerdictAge   = 400 * time.Millisecond // an older verdict is ignored
)

// walSenderGracePeriod is how long after T_kill WAL senders alone may delay the shutdown. A sender
// whose client does not read would delay it for wal_sender_timeout, or forever.
const walSenderGracePeriod = time.Second

// shutdownObserver observes the children of the postmaster from its own thread. To read a title the
// kernel reads the memory of that process, which can block forever while a disk hangs. The
// escalation never waits for an observation. It uses the latest verdict, and without one it assumes
// that the server is serving.
type shutdownObserver struct {
	proc procReader
	wake int // eventfd: a write starts it

	pid            atomic.Int64 // the postmaster
	senderDeadline atomic.Int64 // until when WAL senders may delay the shutdown, in CLOCK_BOOTTIME
	// onlyFinishingAt is when the latest observation began, if it and the one before showed a
	// server that is only finishing. Otherwise it is 0.
	onlyFinishingAt atomic.Int64
	observations    [2]shutdownscan.Scan
}

// run never returns. It must be locked to its thread.
func (l *shutdownObserver) run() {
	var b [8]byte
	for {
		if n, _ := read(l.wake, b[:]); n <= 0 {
			return
		}
		pid := int(l.pid.Load())
		l.observe(pid, &l.observations[0])
		for i := 1; ; i++ {
			switch {
			case l.proc.isDryRun:
				pause(time.Millisecond)
			case i == 1:
				pause(shutdownscan.ScanInterval)
			default:
				pause(observeInterval)
			}
			began := now()
			if !l.observe(pid, &l.observations[i%2]) || int(l.pid.Load()) != pid {
				break // the postmaster is gone, or this was the dry run
			}
			if !shutdownscan.IsOnlyFinishing(&l.observations[0], &l.observations[1]) {
				began = 0
			}
			l.onlyFinishingAt.Store(int64(began))
			if began != 0 && began > time.Duration(l.senderDeadline.Load()) {
				l.terminateSenders(&l.observations[i%2])
			}
		}
	}
}

// terminateSenders signals the WAL senders when only they delay the shutdown. Each observation
// repeats it, because at the first signal a sender ends its stream and waits for the client to read
// that.
func (l *shutdownObserver) terminateSenders(last *shutdownscan.Scan) {
	for _, pid := range last.Senders() {
		_ = unix.Kill(int(pid), l.proc.effectiveSignal(unix.SIGTERM))
	}
}

// begin starts observing the children of pid until it is gone. WAL senders may delay the shutdown
// until senderDeadline.
func (l *shutdownObserver) begin(pid int, senderDeadline time.Duration) {
	l.senderDeadline.Store(int64(senderDeadline))
	l.pid.Store(int64(pid))
	l.onlyFinishingAt.Store(0)
	one := [8]byte{1, 1, 1, 1, 1, 1, 1, 1}
	_, _ = unix.Write(l.wake, one[:])
}

// isOnlyFinishing returns the latest verdict.
func (l *shutdownObserver) isOnlyFinishing() bool {
	at := time.Duration(l.onlyFinishingAt.Load())
	return at != 0 && now()-at < maxVerdictAge
}

// observe fills o with the children of pid, and reports whether pid exists.
func (l *shutdownObserver) observe(pid int, o *shutdownscan.Scan) bool {
	own, _ := l.proc.read(pid, "cmdline")
	o.Reset(own)
	for _, kid := range l.proc.children(pid) {
		title, errno := l.proc.read(int(kid), "cmdline")
		if errno == unix.ENOENT || errno == unix.ESRCH || !o.AddChild(kid, title) {
			continue
		}
		if s, errno := l.proc.stat(int(kid)); errno == 0 && !s.isZombie() && !s.exiting {
			o.AddServing(shutdownscan.Child{PID: kid, Start: s.start})
		}
	}
	s, errno := l.proc.stat(pid)
	return errno == 0 && !s.isZombie()
}
