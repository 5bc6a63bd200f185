package instance

import (
	"context"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
	"github.com/tanist-ha/tanist/postgres/instance/internal/process"
)

// A promotion first replays all WAL, which may take hours. But it also waits without a limit for
// the slot sync worker, for conflicting queries and for restore_command, and the cluster has no
// primary meanwhile. This file ends those waits, and leaves a replay that advances alone.

const (
	stallSampleAfter    = 250 * time.Millisecond // most promotions are over by then
	restoreWarningDelay = 3 * time.Second        // then the log names the restore_command
)

// promotionWaitsSQL is true while the startup process waits for another process. A promotion ends a
// pause and a delay, so all such waits count.
const promotionWaitsSQL = `EXISTS (SELECT FROM pg_stat_activity
WHERE backend_type = 'startup' AND wait_event_type NOT IN ('IO', 'LWLock'))`

// promotionWatch follows one promotion.
type promotionWatch struct {
	i     *Instance
	r     *process.Run
	task  postgres.Task
	phase func(postgres.Phase)
	began time.Time

	reportedCommand int  // the shell of the restore_command that the task's text names; 0 for none
	skipsArchive    bool // for the rest of this promotion

	replay replayWatch
}

// check takes the next step against a stall, if there is one.
func (w *promotionWatch) check(ctx context.Context, now time.Time) error {
	if now.Sub(w.began) < stallSampleAfter {
		return nil
	}
	if now.Sub(w.began) >= replayStallTimeout {
		w.endSlotSync()
	}
	if w.checkRestoreCommand() {
		w.replay.stalledAt = ""
		return nil
	}
	return w.replay.check(ctx, now)
}

// endSlotSync ends the slot sync worker, which the promotion would end anyway. In some releases of
// 17 and 18 it does not notice that while it waits for its lost primary.
func (w *promotionWatch) endSlotSync() {
	pid := w.r.ChildByTitle(w.i.conf.ClusterName(), "slotsync worker")
	if pid == 0 {
		return
	}
	h, err := proc.Open(pid)
	if err != nil {
		return // it has ended
	}
	defer h.Close()
	if p, err := proc.Read(pid); err == nil && p.Parent == w.r.ID.PID && h.Signal(unix.SIGTERM) == nil {
		w.i.log.Info("terminated the slot sync worker, because the promotion waits for it", "pid", pid)
	}
}

// checkRestoreCommand names a slow restore_command, and ends one that hangs if the task allows
// that. It reports whether one runs.
func (w *promotionWatch) checkRestoreCommand() (runs bool) {
	c := w.i.runningRestoreCommand(w.r)
	if w.reportedCommand != 0 && (c == nil || c.shell.PID != w.reportedCommand) {
		w.reportedCommand = 0
		w.phase(postgres.Phase{Name: postgres.PhaseProgress})
	}
	switch limit := w.task.SkipArchiveAfter; {
	case c == nil:
		return false
	case !w.skipsArchive && limit > 0 && c.shell.Age() >= limit && c.end():
		w.skipsArchive = true
		w.i.log.Warn("restore_command does not answer: promoting without the archive, "+
			"as this member has every acknowledged commit", "after", limit, "event", "restore-command-ended")
	case w.reportedCommand == 0 && c.shell.Age() >= restoreWarningDelay:
		w.reportedCommand = c.shell.PID
		text := "waiting for " + c.String()
		w.i.log.Warn("the promotion is "+text, "event", "restore-command-hangs")
		w.phase(postgres.Phase{Name: postgres.PhaseProgress, Text: text})
	}
	return true
}

// skipRestoreCommand ends each further restore_command at once, after one has hung.
func (w *promotionWatch) skipRestoreCommand() {
	if !w.skipsArchive {
		return
	}
	if c := w.i.runningRestoreCommand(w.r); c != nil {
		c.end() // if its shell is not ready for that, the next call does it
	}
}
