package healthcheck

import (
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

const (
	// archiveTimeout is how long one file may take to be archived.
	archiveTimeout = time.Minute
	// archiverStartTime is how long PostgreSQL may take to start an archiver. It starts at most one
	// in 10 s.
	archiverStartTime = 15 * time.Second
)

// oldestUnarchived is the WAL file that has waited longest for the archive. Its age matters because
// pg_stat_archiver counts no failure for a command that hangs, is empty, or ends the archiver.
type oldestUnarchived struct {
	file     string
	server   time.Time // when the server was started
	standby  bool
	since    time.Time
	archiver *Archiver // nil until it was looked at during this wait
}

// Archiver is the state of the server's archiver.
type Archiver struct {
	Off     bool   // archive_mode is off, or this is a standby and it is not always
	Setting string // "archive_command" or "archive_library", whichever is set; empty for neither
	Runs    bool
	Started time.Time // by the agent's clock, if it runs
}

// ArchiveIsLate reports whether a file has waited so long that Archive needs SetArchiver to name
// the cause.
func (c *Checkup) ArchiveIsLate(now time.Time) bool {
	c.oldestMu.Lock()
	defer c.oldestMu.Unlock()
	w := &c.oldest
	isOff := w.archiver != nil && w.archiver.Off // only a restart or a promotion changes that
	return w.file != "" && !isOff && now.Sub(w.since) > archiverStartTime
}

// SetArchiver records the state of the archiver.
func (c *Checkup) SetArchiver(a Archiver) {
	c.oldestMu.Lock()
	defer c.oldestMu.Unlock()
	c.oldest.archiver = &a
}

// Archive judges the archiver by the files that wait for it, and by the one that it reports as
// failed.
func (c *Checkup) Archive(now time.Time, ready []string, f *postgres.SQLFacts) []postgres.Ailment {
	c.oldestMu.Lock()
	defer c.oldestMu.Unlock()
	w := &c.oldest
	switch {
	case len(ready) == 0:
		*w = oldestUnarchived{}
		return nil
	case w.file != ready[0] || !w.server.Equal(f.StartedAt) || w.standby != f.InRecovery:
		*w = oldestUnarchived{file: ready[0], server: f.StartedAt, standby: f.InRecovery, since: now}
	}
	failed := f.Health.ArchiveFailed
	if !slices.Contains(ready, failed) {
		failed = "" // the statistics outlast a time as a standby, in which the agent has archived it
	}
	cause := w.whyWaiting(now, failed)
	if cause == "" {
		return nil
	}
	return healthProblem(postgres.ArchiveFails, "%s: WAL accumulates until the disk is full", cause)
}

// whyWaiting says why the file is not archived. It is empty if it may still be.
func (w *oldestUnarchived) whyWaiting(now time.Time, failed string) string {
	a, late := w.archiver, w.file+" has waited for the archive for over a minute"
	switch {
	case a != nil && a.Off:
		return ""
	case a == nil && w.standby: // most have no archiver, and leftover files wait for a promotion
		return ""
	case a != nil && a.Setting != "" && w.archiverExits(now):
		return "the archiver exits on " + w.file + ", as what " + a.Setting +
			" names is missing, cannot be executed or is killed (see PostgreSQL's log)"
	case strings.HasSuffix(failed, ".partial") && !w.standby:
		return "the archiver fails with " + failed + ", which the agent skips once the current timeline's " +
			"segment of that number is complete, as after pg_switch_wal()"
	case failed != "":
		return "the archiver fails with " + failed // a is not known yet at the first failure
	case now.Sub(w.since) <= archiveTimeout:
		return ""
	case a == nil:
		return late
	case a.Setting == "":
		return late + ", as archive_command is empty"
	}
	return late + ", as " + a.Setting + " hangs or is slow"
}

// archiverExits reports whether there is no archiver, or a new one, although there was time to
// start one.
func (w *oldestUnarchived) archiverExits(now time.Time) bool {
	a := w.archiver
	return !a.Runs || a.Started.Sub(w.since) > archiverStartTime && now.Sub(a.Started) < archiverStartTime
}
