package shutdownscan

import (
	"bytes"
	"slices"
)

// Scan is the result of one scan of a postmaster's children. Its storage is preallocated, because
// the guard must not allocate.
type Scan struct {
	commandLine    [256]byte // how the postmaster's own command line begins
	commandLineLen int

	serving    [64]Child // children that may still acknowledge a commit
	servingLen int
	overflow   bool // serving was too small

	hasFinisher     bool // a child with a role in a clean shutdown was seen, other than the logger
	isCheckpointing bool // WAL senders have more to send after the checkpoint
	senders         [64]int32
	sendersLen      int
	maybeSenders    [64]int32 // those of serving that may be WAL senders
	maybeSendersLen int
}

// Child identifies one process, even if its pid is reused.
type Child struct {
	PID   int32
	Start uint64 // clock ticks since boot
}

// Reset clears l. commandLine is the postmaster's, or empty if it cannot be read.
func (l *Scan) Reset(commandLine []byte) {
	l.servingLen, l.overflow, l.hasFinisher, l.isCheckpointing, l.sendersLen = 0, false, false, false, 0
	l.maybeSendersLen = 0
	l.commandLineLen = copy(l.commandLine[:], commandLine)
}

// AddChild records a child by its title. If the child may serve a client, it returns true, and the
// caller must call AddServing unless the child has exited.
func (l *Scan) AddChild(pid int32, title []byte) (mayServe bool) {
	switch RoleOfTitle(title) {
	case RoleAuxiliary:
		return false
	case RoleFinishing:
	case RoleCheckpointing:
		l.isCheckpointing = true
	case RoleWALSender:
		if l.sendersLen < len(l.senders) {
			l.senders[l.sendersLen] = pid
			l.sendersLen++
		}
	default:
		if mayBeWALSender(title) && l.maybeSendersLen < len(l.maybeSenders) {
			l.maybeSenders[l.maybeSendersLen] = pid
			l.maybeSendersLen++
		}
		return !l.isUntitled(title)
	}
	l.hasFinisher = true
	return false
}

// AddServing records a live child that may acknowledge a commit.
func (l *Scan) AddServing(c Child) {
	if l.servingLen == len(l.serving) {
		l.overflow = true
		return
	}
	l.serving[l.servingLen] = c
	l.servingLen++
}

// isUntitled reports whether a child still has the postmaster's command line. A child sets its
// title when its client is admitted, before it does any work. If it was forked before the shutdown
// began, it was signalled to exit. If it was forked later, it refuses its client.
func (l *Scan) isUntitled(title []byte) bool {
	own := l.commandLine[:l.commandLineLen]
	return len(own) > 0 && !HasTitle(own) && bytes.HasPrefix(title, own)
}

// IsOnlyFinishing reports whether two scans, ScanInterval apart, prove that a server is only
// finishing its shutdown.
func IsOnlyFinishing(a, b *Scan) bool {
	return a.hasFinisher && b.hasFinisher && !a.sharesServingChild(b)
}

// sharesServingChild reports whether a child that may serve clients is in both scans.
func (l *Scan) sharesServingChild(other *Scan) bool {
	if l.overflow || other.overflow {
		return true
	}
	for _, a := range l.serving[:l.servingLen] {
		if slices.Contains(other.serving[:other.servingLen], a) {
			return true
		}
	}
	return false
}

// Senders returns the WAL senders that block a finishing server. It returns none during the
// shutdown checkpoint, because they have more to send after it.
func (l *Scan) Senders() []int32 {
	if l.isCheckpointing {
		return nil
	}
	return l.senders[:l.sendersLen]
}

// BlockingSenders lists the WAL senders if a stopping server waits only for them, based on two
// scans ScanInterval apart. Unlike IsOnlyFinishing it proves nothing: it includes senders whose
// title shows no activity. With update_process_title off it cannot detect the shutdown checkpoint
// either.
func BlockingSenders(a, b *Scan) []int32 {
	if a.overflow || b.overflow || b.isCheckpointing || !a.hasFinisher && a.maybeSendersLen == 0 {
		return nil
	}
	senders := slices.Clone(b.senders[:b.sendersLen])
	for _, c := range b.serving[:b.servingLen] {
		if !slices.Contains(a.serving[:a.servingLen], c) {
			continue // a client that is being refused
		}
		if !slices.Contains(b.maybeSenders[:b.maybeSendersLen], c.PID) {
			return nil
		}
		senders = append(senders, c.PID)
	}
	return senders
}
