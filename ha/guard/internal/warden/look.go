package warden

import (
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/server/finishing"
)

// Whether a server only finishes its shutdown is found as package finishing says.
const (
	lookEvery = 100 * time.Millisecond
	lookLead  = 100 * time.Millisecond // the looks begin at least so long before their verdict is wanted
	lookStale = 400 * time.Millisecond // a verdict older than this counts for nothing
)

// sendPatience is how long after the last step of the ladder WAL senders may keep the server from
// ending, where nobody else does: those whose clients do not read would do so for as long as
// wal_sender_timeout allows, or for ever.
const sendPatience = time.Second

// looker looks at the children of the postmaster from a thread of its own: to read a title the
// kernel reads the memory of that process, which can take for ever while a disk hangs. The ladder
// waits for no look: it takes the newest verdict, and none is a bad one.
type looker struct {
	proc proc
	wake int // eventfd: a write starts it

	pid      atomic.Int64 // whose children
	sendTill atomic.Int64 // until when (now()) WAL senders may hold it up
	finished atomic.Int64 // when the last look of a clean pair began (now()), 0: the last pair was not clean
	seen     [2]finishing.Look
}

// run never ends. It must be locked to its thread.
func (l *looker) run() {
	var b [8]byte
	for {
		if n, _ := read(l.wake, b[:]); n <= 0 {
			return
		}
		pid := int(l.pid.Load())
		l.look(pid, &l.seen[0])
		for i := 1; ; i++ {
			switch {
			case l.proc.dry:
				pause(time.Millisecond)
			case i == 1:
				pause(finishing.LookApart)
			default:
				pause(lookEvery)
			}
			began := now()
			if !l.look(pid, &l.seen[i%2]) || int(l.pid.Load()) != pid {
				break // the postmaster is gone, or was only a rehearsal's
			}
			if !finishing.Only(&l.seen[0], &l.seen[1]) {
				began = 0
			}
			l.finished.Store(int64(began))
			if began != 0 && began > time.Duration(l.sendTill.Load()) {
				l.endSenders(&l.seen[i%2])
			}
		}
	}
}

// endSenders asks WAL senders to end that alone hold the server up. Each look repeats it: at the
// first signal one says goodbye, for which it waits until its client reads.
func (l *looker) endSenders(last *finishing.Look) {
	for _, pid := range last.Senders() {
		_ = unix.Kill(int(pid), l.proc.really(unix.SIGTERM))
	}
}

// begin starts looking at the children of pid, until it is gone. WAL senders may hold it up until a
// time.
func (l *looker) begin(pid int, sendTill time.Duration) {
	l.sendTill.Store(int64(sendTill))
	l.pid.Store(int64(pid))
	l.finished.Store(0)
	one := [8]byte{1, 1, 1, 1, 1, 1, 1, 1}
	_, _ = unix.Write(l.wake, one[:])
}

// harmless is the newest verdict.
func (l *looker) harmless() bool {
	at := time.Duration(l.finished.Load())
	return at != 0 && now()-at < lookStale
}

// look fills o with the children of pid, and reports whether pid exists.
func (l *looker) look(pid int, o *finishing.Look) bool {
	own, _ := l.proc.read(pid, "cmdline")
	o.Begin(own)
	for _, kid := range l.proc.children(pid) {
		title, errno := l.proc.read(int(kid), "cmdline")
		if errno == unix.ENOENT || errno == unix.ESRCH || !o.See(kid, title) {
			continue
		}
		if s, errno := l.proc.stat(int(kid)); errno == 0 && !s.zombie() && !s.exiting {
			o.Serves(finishing.Child{PID: kid, Start: s.start})
		}
	}
	s, errno := l.proc.stat(pid)
	return errno == 0 && !s.zombie()
}
