package healthcheck

import (
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// archiveTimeout is how long one file may take to be archived.
const archiveTimeout = time.Minute

// oldestUnarchived is the WAL file that has waited longest for the archive. Its age matters because
// a command that hangs or is empty reports no failure.
type oldestUnarchived struct {
	file  string
	since time.Time
}

// Archive judges the archiver of a running server by the files that wait for it, and by the one
// that it reports as failed.
func (c *Checkup) Archive(ready []string, failed string) []postgres.Ailment {
	c.oldestMu.Lock()
	defer c.oldestMu.Unlock()
	w := &c.oldest
	switch {
	case len(ready) == 0:
		*w = oldestUnarchived{}
		return nil
	case w.file != ready[0]:
		*w = oldestUnarchived{ready[0], time.Now()}
	}
	switch {
	case failed != "":
		return healthProblem(postgres.ArchiveFails,
			"archive_command fails with %s: WAL accumulates until the disk is full", failed)
	case time.Since(w.since) > archiveTimeout:
		return healthProblem(postgres.ArchiveFails,
			"%s has waited for the archive for over a minute: archive_command is empty, or hangs; WAL "+
				"accumulates until the disk is full", w.file)
	}
	return nil
}
