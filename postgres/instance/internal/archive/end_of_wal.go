package archive

import (
	"context"
	"errors"
	"time"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// PostgreSQL never archives the file with its shutdown checkpoint, as that is not full. A cluster
// that takes over through the archive needs it.

// endRequestFile, in the data directory, requests this from the next start, even by another agent.
const endRequestFile = "tanist.archive-end"

// endTimeout bounds how long a start waits for the archive.
const endTimeout = time.Minute

// RequestEnd is called before a primary is stopped to become a standby of an archive.
func (a *Archiver) RequestEnd() error { return a.Data.Touch(endRequestFile) }

// End is the rest of the WAL of a demoted primary. A nil End has nothing to archive.
type End struct {
	a           *Archiver
	command     string
	files, kept []string
	problem     error // why there is no command
}

// PrepareEnd marks the file with the shutdown checkpoint of c for archiving, if that was requested
// for the start t. It keeps the file aside with the other unarchived ones. The data directory must
// already be a standby's, so that nothing more is written on that timeline. The caller must close
// the result.
func (a *Archiver) PrepareEnd(ctx context.Context, t postgres.Task, c *postgres.Control) (*End, error) {
	requested := t.ArchiveEnd || t.Upstream == nil && disk.MayExist(a.Data.Under(endRequestFile))
	if !requested || t.AsPrimary || c.State != postgres.ControlShutDown {
		return nil, a.Data.Remove(endRequestFile)
	}
	e := &End{a: a}
	if e.command, e.problem = a.archiveCommand(ctx); e.command == "" && e.problem == nil {
		return nil, a.Data.Remove(endRequestFile)
	}
	name, err := postgres.WALFileName(c.Timeline, c.Checkpoint, c.WALSegmentSize)
	if err != nil {
		return nil, err
	}
	if s := statusPath(a.walFolder(), name); !disk.SurelyExists(s + ".done") { // asynchronous archivers go by this mark
		if err := disk.Write(s+".ready", nil, a.Data.FileMode()); err != nil {
			return nil, err
		}
	}
	if err := a.Data.Remove(endRequestFile); err != nil {
		return nil, err
	}
	if e.files, err = a.unarchived(); len(e.files) == 0 {
		return nil, err
	}
	a.backlog.setPaused(true)
	// None is moved: the cluster that takes over may stream them from here.
	report := func(text string) { a.Log.Info("keeping the end of the WAL aside", "progress", text) }
	if e.kept, err = a.keepAside(ctx, e.command, e.files, nil, report); err != nil && e.problem == nil {
		a.Log.Info("the end of the WAL is not kept aside: it gets one minute to be archived", "reason", err)
	}
	a.Resume() // so that observations report them
	return e, nil
}

// Archive archives the files from pg_wal, within endTimeout.
func (e *End) Archive(ctx context.Context) {
	if e == nil {
		return
	}
	ctx, cancel := context.WithTimeoutCause(ctx, endTimeout, errors.New("one minute was not enough"))
	defer cancel()
	err := e.problem
	if err == nil {
		err = e.a.archiveAll(ctx, e.command, e.files, func(p postgres.Phase) {
			e.a.Log.Info("archiving the end of the WAL", "progress", p.Text)
		})
	}
	if err != nil {
		e.a.Log.Error("the end of the WAL is not archived: a cluster that is promoted without it may be missing "+
			"commits, and cannot be followed", "will be retried", len(e.kept) == len(e.files), "error", err)
	}
}

// Close leaves what is not archived, and was kept aside, to the background.
func (e *End) Close() {
	if e == nil {
		return
	}
	e.a.backlog.setPaused(false)
	if err := e.a.passToBackground(e.kept); err != nil {
		e.a.Log.Warn("WAL files that are kept aside could not be marked in pg_wal", "error", err)
	}
}
