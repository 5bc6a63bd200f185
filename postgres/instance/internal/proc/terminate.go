package proc

import (
	"context"
	"time"

	"golang.org/x/sys/unix"
)

// TerminateDescendants sends SIGTERM to all descendants of a process, and kills those that are left
// after grace. One that has ended meanwhile needs no signal, so errors are ignored.
func TerminateDescendants(pid int, grace time.Duration) {
	var all []*Handle
	for pids := Children(pid); len(pids) > 0; pids = append(pids[1:], Children(pids[0])...) {
		if h, err := Open(pids[0]); err == nil {
			all = append(all, h)
		}
	}
	for _, h := range all {
		_ = h.Signal(unix.SIGTERM)
	}
	ctx, cancel := context.WithTimeout(context.Background(), grace)
	defer cancel()
	for _, h := range all {
		if h.Wait(ctx) != nil {
			_ = h.Signal(unix.SIGKILL)
		}
		h.Close()
	}
}
