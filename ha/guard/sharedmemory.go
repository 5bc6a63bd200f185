package guard

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/ha/guard/internal/guardproc"
)

// sharedMemoryLookup finds a postmaster's shared memory in the background. The disk may hang, and
// that must not block an order.
type sharedMemoryLookup struct {
	pid    int
	start  uint64
	done   chan struct{}
	result guardproc.SharedMemory // valid once done is closed
	waited bool
}

// sharedMemoryTimeout is how long the first order for a postmaster waits for its postmaster.pid.
const sharedMemoryTimeout = 50 * time.Millisecond

// sharedMemory returns what is known so far about the shared memory of the postmaster of r.
func (g *Guard) sharedMemory(ctx context.Context, r guardproc.Request) guardproc.SharedMemory {
	if r.PID == 0 {
		return guardproc.SharedMemory{}
	}
	lookup := g.memoryLookup
	if lookup != nil && lookup.pid == r.PID && lookup.start == r.Start {
		select {
		case <-lookup.done:
			if lookup.result.Known {
				return lookup.result
			}
			lookup = nil // the server had not written it yet
		default:
		}
	} else {
		lookup = nil
	}
	if lookup == nil {
		lookup = &sharedMemoryLookup{pid: r.PID, start: r.Start, done: make(chan struct{})}
		g.memoryLookup = lookup
		go lookup.run() // blocks while the disk hangs, so nothing may wait for it
	}
	if !lookup.waited {
		lookup.waited = true
		timer := time.NewTimer(sharedMemoryTimeout)
		defer timer.Stop()
		select {
		case <-lookup.done:
			return lookup.result
		case <-timer.C:
		case <-ctx.Done():
		}
	}
	return guardproc.SharedMemory{}
}

// run reads postmaster.pid in the working directory of the postmaster. Its seventh line is "key id"
// (PostgreSQL source, pidfile.h).
func (l *sharedMemoryLookup) run() {
	defer close(l.done)
	raw, err := os.ReadFile(fmt.Sprintf("/proc/%d/cwd/postmaster.pid", l.pid))
	if err != nil {
		return
	}
	lines := strings.Split(string(raw), "\n")
	if len(lines) < 7 || strings.TrimSpace(lines[0]) != strconv.Itoa(l.pid) {
		return
	}
	words := strings.Fields(lines[6])
	if len(words) != 2 {
		return
	}
	// The key is printed as an unsigned long, although it is a signed 32-bit value.
	key, err1 := strconv.ParseUint(words[0], 10, 64)
	id, err2 := strconv.Atoi(words[1])
	if err1 == nil && err2 == nil {
		l.result = guardproc.SharedMemory{Known: true, Key: int32(key), ID: id}
	}
}
