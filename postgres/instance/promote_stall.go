package instance

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/internal/shellwords"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
	"github.com/tanist-ha/tanist/postgres/instance/internal/process"
)

// A promotion first replays all WAL, which may take hours. But it also waits without a limit for
// the slot sync worker, for conflicting queries and for restore_command, and the cluster has no
// primary meanwhile. This file ends those waits, and leaves a replay that advances alone.

const (
	stallSampleAfter       = 250 * time.Millisecond // most promotions are over by then
	restoreWarningDelay    = 3 * time.Second        // then the log names the restore_command
	standstillSampleAfter  = 5 * time.Second        // until then, no further query delays a promotion
	standstillWarningDelay = 10 * time.Second       // then the task's text names the startup process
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

	replayed             string    // the last known position of the replay
	replayedAt           time.Time // when it was first seen
	isStandstillReported bool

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
		w.replay.stalledAt, w.replayed = "", ""
		return nil
	}
	if now.Sub(w.began) >= standstillSampleAfter {
		w.reportStandstill(ctx, now)
	}
	return w.replay.check(ctx, now)
}

// reportStandstill names a startup process whose replay does not move. Only an operator can tell
// whether it hangs, because one record or the end of the recovery may take long.
func (w *promotionWatch) reportStandstill(ctx context.Context, now time.Time) {
	rows := w.replay.query(ctx, "SELECT pg_last_wal_replay_lsn()")
	if len(rows) == 0 {
		return
	}
	switch at := (&sqlresult.Row{Cols: rows[0]}).Text(); {
	case at != w.replayed:
		if w.isStandstillReported {
			w.phase(postgres.Phase{Name: postgres.PhaseProgress})
		}
		w.replayed, w.replayedAt, w.isStandstillReported = at, now, false
	case !w.isStandstillReported && now.Sub(w.replayedAt) >= standstillWarningDelay:
		w.isStandstillReported = true
		text := describeStandstill(at, startupProcess(w.r, w.i.conf.ClusterName()), w.i.cfg.DataDir)
		w.i.log.Warn("the promotion is delayed: "+text, "event", "replay-stands-still")
		w.phase(postgres.Phase{Name: postgres.PhaseProgress, Text: text})
	}
}

// describeStandstill gets the pid 0 if no process has the title of a startup process.
func describeStandstill(position string, pid int, dataDir string) string {
	startup := "the startup process"
	if pid != 0 {
		startup += " " + proc.Describe([]int{pid})
	}
	return fmt.Sprintf("the replay stands still at %s; if %s does no work, run: pg_ctl stop -m immediate -D %s",
		position, startup, shellwords.Quote(dataDir))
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
