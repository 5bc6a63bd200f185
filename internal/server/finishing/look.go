package finishing

import (
	"bytes"
	"slices"
)

// Scan is the result of one scan of a postmaster's children. Its storage is preallocated, because the guard must not allocate.
type Look struct {
	own     [256]byte // how the postmaster's own command line begins
	ownSize int

	serving  [64]Child // children that may still acknowledge a commit
	served   int
	overflow bool // serving was too small

	finisher    bool // a child with a role in a clean shutdown was seen, other than the logger
	checkpoint  bool // WAL senders have more to send after the checkpoint
	senders     [64]int32
	sending     int
	unclear     [64]int32 // those of serving that may be WAL senders
	unclearSize int
}

// Child identifies one process, even if its pid is reused.
type Child struct {
	PID   int32
	Start uint64 // clock ticks since boot
}

// Reset clears l. commandLine is the postmaster's, or empty if it cannot be read.
func (l *Look) Begin(commandLine []byte) {
	l.served, l.overflow, l.finisher, l.checkpoint, l.sending = 0, false, false, false, 0
	l.unclearSize = 0
	l.ownSize = copy(l.own[:], commandLine)
}

// AddChild records a child by its title. If the child may serve a client, it returns true, and the caller must call AddServing unless the child has exited.
func (l *Look) See(pid int32, title []byte) (mayServe bool) {
	switch Duty(title) {
	case Attends:
		return false
	case Finishes:
	case Checkpoints:
		l.checkpoint = true
	case Sends:
		if l.sending < len(l.senders) {
			l.senders[l.sending] = pid
			l.sending++
		}
	default:
		if maySend(title) && l.unclearSize < len(l.unclear) {
			l.unclear[l.unclearSize] = pid
			l.unclearSize++
		}
		return !l.refused(title)
	}
	l.finisher = true
	return false
}

// AddServing records a live child that may acknowledge a commit.
func (l *Look) Serves(c Child) {
	if l.served == len(l.serving) {
		l.overflow = true
		return
	}
	l.serving[l.served] = c
	l.served++
}

// isUntitled reports whether a child still has the postmaster's command line. A child sets its title when its client is admitted, before it does any work. If it was forked before the shutdown began, it was signalled to exit. If it was forked later, it refuses its client.
func (l *Look) refused(title []byte) bool {
	own := l.own[:l.ownSize]
	return len(own) > 0 && !Titled(own) && bytes.HasPrefix(title, own)
}

// IsOnlyFinishing reports whether two scans, ScanInterval apart, prove that a server is only finishing its shutdown.
func Only(a, b *Look) bool { return a.finisher && b.finisher && !a.meets(b) }

// sharesServingChild reports whether a child that may serve clients is in both scans.
func (l *Look) meets(other *Look) bool {
	if l.overflow || other.overflow {
		return true
	}
	for _, a := range l.serving[:l.served] {
		for _, b := range other.serving[:other.served] {
			if a == b {
				return true
			}
		}
	}
	return false
}

// Senders returns the WAL senders that block a finishing server. It returns none during the shutdown checkpoint, because they have more to send after it.
func (l *Look) Senders() []int32 {
	if l.checkpoint {
		return nil
	}
	return l.senders[:l.sending]
}

// BlockingSenders lists the WAL senders if a stopping server waits only for them, based on two scans ScanInterval apart. Unlike IsOnlyFinishing it proves nothing: it includes senders whose title shows no activity. With update_process_title off it cannot detect the shutdown checkpoint either.
func InTheWay(a, b *Look) []int32 {
	if a.overflow || b.overflow || b.checkpoint || !a.finisher && a.unclearSize == 0 {
		return nil
	}
	senders := slices.Clone(b.senders[:b.sending])
	for _, c := range b.serving[:b.served] {
		if !slices.Contains(a.serving[:a.served], c) {
			continue // a client that is being refused
		}
		if !slices.Contains(b.unclear[:b.unclearSize], c.PID) {
			return nil
		}
		senders = append(senders, c.PID)
	}
	return senders
}
