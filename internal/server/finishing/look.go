package finishing

import (
	"bytes"
	"slices"
)

// Look is what one scan of the children of a postmaster has found. It has preallocated storage,
// because the guard must not allocate.
type Look struct {
	own     [256]byte // how the postmaster's own command line begins
	ownSize int

	serving  [64]Child // who may still acknowledge something
	served   int
	overflow bool // more than there is room for

	finisher    bool // there was a child that only an orderly stop leaves, beside the logger
	checkpoint  bool // is being made: WAL senders have more to send at its end
	senders     [64]int32
	sending     int
	unclear     [64]int32 // those of serving that may be WAL senders
	unclearSize int
}

// Child is one process, and no later one of the same pid.
type Child struct {
	PID   int32
	Start uint64 // clock ticks since boot
}

// Begin forgets what l has seen. commandLine is the postmaster's own; none: it cannot be read.
func (l *Look) Begin(commandLine []byte) {
	l.served, l.overflow, l.finisher, l.checkpoint, l.sending = 0, false, false, false, 0
	l.unclearSize = 0
	l.ownSize = copy(l.own[:], commandLine)
}

// See notes a child by its title. A true answer says that it may serve a client: then Serves has to
// be told, unless the child has ended.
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

// Serves notes a child that lives and may acknowledge something.
func (l *Look) Serves(c Child) {
	if l.served == len(l.serving) {
		l.overflow = true
		return
	}
	l.serving[l.served] = c
	l.served++
}

// refused reports whether a child still has the command line of its postmaster: it gets a title
// when the postmaster has let the client in, before it does anything for it. One that was forked
// before the shutdown began was told to end with all others, and one that was forked since refuses.
func (l *Look) refused(title []byte) bool {
	own := l.own[:l.ownSize]
	return len(own) > 0 && !Titled(own) && bytes.HasPrefix(title, own)
}

// Only reports whether a server only finishes its shutdown, by two scans of it, LookApart apart.
func Only(a, b *Look) bool { return a.finisher && b.finisher && !a.meets(b) }

// meets reports whether a child that may serve is in both looks.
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

// Senders are the WAL senders that alone hold up a server which only finishes: none while it makes
// its last checkpoint, as they have more to send then.
func (l *Look) Senders() []int32 {
	if l.checkpoint {
		return nil
	}
	return l.senders[:l.sending]
}

// InTheWay lists the WAL senders for which alone a server waits that was told to stop, by two scans
// of it, LookApart apart. Unlike Only it proves nothing: it includes those whose title does not say
// what they do. With update_process_title off it cannot see the last checkpoint either.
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
