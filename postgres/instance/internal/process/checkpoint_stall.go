package process

import (
	"context"
	"fmt"
	"time"

	"github.com/tanist-ha/tanist/internal/pg/shutdownscan"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
)

// checkpointWatch tells a checkpoint that is slow from one that has stalled. The checkpointer works
// if it writes, or if it goes from one wait for the disk to the next, as while it syncs files.
// Other wake-ups do not count: it also polls for a backend that hangs in a commit.
type checkpointWatch struct {
	postmaster int
	limit      time.Duration // 0: it never stalls

	pid             int // of the checkpointer; 0: not found yet
	writes, wakeups uint64
	progress        time.Time
}

// hasStalled reports whether the checkpointer has done nothing for the limit. Where /proc does not
// count its writes, it has not.
func (w *checkpointWatch) hasStalled(now time.Time) bool {
	if w.limit == 0 {
		return false
	}
	if w.pid == 0 {
		w.pid = findCheckpointer(w.postmaster)
	}
	writes, wakeups := proc.Writes(w.pid), w.wakeups
	p, err := proc.Read(w.pid)
	if p.State == 'D' {
		wakeups = proc.Wakeups(w.pid)
	}
	if err != nil || w.progress.IsZero() || !proc.CountsWrites(w.pid) || writes != w.writes || wakeups != w.wakeups {
		w.writes, w.wakeups, w.progress = writes, wakeups, now
	}
	return now.Sub(w.progress) >= w.limit
}

func (w *checkpointWatch) describe() string {
	return fmt.Sprintf("the checkpointer (process %d) has written nothing for %v", w.pid, w.limit)
}

func findCheckpointer(postmaster int) int {
	for _, pid := range proc.Children(postmaster) {
		title := proc.CommandLine(pid)
		if shutdownscan.IsCheckpointer(title) || shutdownscan.RoleOfTitle(title) == shutdownscan.RoleCheckpointing {
			return pid
		}
	}
	return 0
}

// AwaitCheckpointStall returns an error when the checkpointer of r has done nothing for limit, and
// nil when ctx ends.
func AwaitCheckpointStall(ctx context.Context, r *Run, limit time.Duration) error {
	w := checkpointWatch{postmaster: r.ID.PID, limit: limit}
	for tick := time.Tick(stallScanInterval); ; {
		select {
		case <-ctx.Done():
			return nil
		case now := <-tick:
			if w.hasStalled(now) {
				return fmt.Errorf("it has stalled: %s (hint: check the disk)", w.describe())
			}
		}
	}
}
