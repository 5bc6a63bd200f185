package archive

import (
	"context"
	"fmt"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
)

// A recovery looks for the latest timeline number by number, so the archive needs a history file
// for each number that a promotion has skipped. The search must never end at one of those files: a
// standby that starts with such a target cannot switch to any real timeline, and waits for ever.

// skippedBefore lists the lower numbers that are no ancestors of a timeline.
func skippedBefore(l postgres.Lineage) (skipped []postgres.Timeline) {
	for t := postgres.Timeline(2); t < l.Timeline && len(l.History) > 0; t++ {
		if _, isAncestor := l.History.SwitchPoint(t); !isAncestor {
			skipped = append(skipped, t)
		}
	}
	return skipped
}

// queueSkipped hands the history files of skipped numbers to PostgreSQL's archiver. That takes the
// lowest first, so the first of each series is held back until all later ones are archived.
func (a *Archiver) queueSkipped(ctx context.Context, skipped []postgres.Timeline, own postgres.Timeline) error {
	missing, err := a.missingHistories(ctx, skipped)
	if err != nil || len(missing) == 0 {
		return err
	}
	defer a.wakeArchiver()
	// Without a restore_command no standby reads the archive, and no later leader can add a file.
	restoreCommand, _ := a.Conf.RestoreCommand(ctx) // completeArchive reports the error
	for _, t := range slices.Backward(missing) {
		if restoreCommand != "" && !slices.Contains(missing, t-1) && !a.awaitHistories(ctx, t+1, own) {
			return nil
		}
		if err := a.markHistory(t, ".ready"); err != nil {
			return err
		}
	}
	return nil
}

// missingHistories leaves out the files that are queued, and those that the archive has, as from a
// leader that used the number and was lost.
func (a *Archiver) missingHistories(
	ctx context.Context, skipped []postgres.Timeline,
) (missing []postgres.Timeline, err error) {
	s := &survey{Archiver: a}
	for _, t := range skipped {
		name := postgres.HistoryFileName(t)
		if !disk.SurelyExists(a.Data.HistoryPath(t)) || a.hasStatus(name) {
			continue
		}
		if !s.ask(ctx, name, nil) {
			missing = append(missing, t)
		} else if err := a.markHistory(t, ".done"); err != nil {
			return nil, err
		}
	}
	return missing, nil
}

// markHistory does nothing if the file is gone: a restore or a reinit has replaced the data while
// the archive was asked, and the next leader checks the archive again.
func (a *Archiver) markHistory(t postgres.Timeline, status string) error {
	name := postgres.HistoryFileName(t)
	if !disk.MayExist(a.Data.HistoryPath(t)) {
		return nil
	}
	err := os.WriteFile(statusPath(a.walFolder(), name)+status, nil, a.Data.FileMode())
	if err != nil && disk.MayExist(a.Data.HistoryPath(t)) {
		return fmt.Errorf("queue %s for the archive: %w", name, err)
	}
	return nil
}

// awaitHistories waits until no history file from first to own is queued. It returns false if the
// server has left the timeline own: the next leader checks the archive again.
func (a *Archiver) awaitHistories(ctx context.Context, first, own postgres.Timeline) bool {
	isQueued := func() bool {
		for t := first; t <= own; t++ {
			if disk.MayExist(statusPath(a.walFolder(), postgres.HistoryFileName(t)) + ".ready") {
				return true
			}
		}
		return false
	}
	a.wakeArchiver()
	poll := proc.Backoff{Next: 10 * time.Millisecond, Limit: time.Second}
	for a.Data.Target().Timeline == own {
		if !isQueued() {
			return true
		}
		if !poll.Wait(ctx, nil) {
			break
		}
	}
	return false
}

// wakeArchiver makes PostgreSQL's archiver look for files, which it otherwise does once a minute.
func (a *Archiver) wakeArchiver() {
	if r := a.Server.Running(); r != nil {
		_ = r.Signal(unix.SIGHUP) // a server that has ended looks at its next start
	}
}
