package staging

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/internal/log/redact"
	"github.com/tanist-ha/tanist/internal/restore"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
)

// archiveDelay is how long a completed segment may take to appear in the archive. Barman takes new
// files in once a minute.
const archiveDelay = 90 * time.Second

// archivePatience is how long the archive may fail before a restore does.
const archivePatience = 2 * time.Minute

// segmentStart is the beginning of the segment that holds l.
func (j *job) segmentStart(l postgres.LSN) postgres.LSN {
	return l - l%postgres.LSN(j.control.WALSegmentSize)
}

// awaitArchive waits until the archive has the last segment before Until. If that takes too long,
// the replay shows whether the segment is needed.
func (j *job) awaitArchive(ctx context.Context) error {
	end := j.segmentStart(j.Until)
	if end <= j.control.Checkpoint {
		return nil
	}
	wait, cancel := context.WithTimeout(ctx, archiveDelay)
	defer cancel()
	err := j.fetchSegment(wait, end-1)
	if err != nil {
		j.step("waiting for the archive: " + err.Error())
	}
	for pause := (proc.Backoff{Next: 100 * time.Millisecond, Limit: 3 * time.Second}); err != nil; {
		if !pause.Wait(wait, nil) {
			break
		}
		err = j.fetchSegment(wait, end-1)
	}
	return context.Cause(ctx)
}

// fetchSegment fails unless the archive returns the segment that holds l on the job's timeline.
func (j *job) fetchSegment(ctx context.Context, l postgres.LSN) error {
	history, err := j.fetchHistory(ctx)
	if err != nil {
		return err
	}
	timeline := max(j.Timeline, 1)
	if i := slices.IndexFunc(history, func(sw postgres.Switch) bool { return sw.LSN > l }); i >= 0 {
		timeline = history[i].Parent
	}
	name, err := postgres.WALFileName(timeline, l, j.control.WALSegmentSize)
	if err != nil {
		return err
	}
	return j.archive.try(ctx, name, fetchedFile)
}

// fetchHistory returns the history of the job's timeline, as far as the replay needs it.
func (j *job) fetchHistory(ctx context.Context) (postgres.History, error) {
	if j.Timeline <= 1 || j.staysOnTimeline() {
		return nil, nil
	}
	if err := j.archive.try(ctx, postgres.HistoryFileName(j.Timeline), fetchedFile); err != nil {
		return nil, err
	}
	raw, errRead := os.ReadFile(j.data.Under(fetchedFile))
	history, errParse := postgres.ParseHistory(string(raw))
	return history, errors.Join(errRead, errParse)
}

// staysOnTimeline reports whether the backup was taken on the timeline to follow. The replay then
// needs no history file, and a repository that was created on that timeline has none.
func (j *job) staysOnTimeline() bool {
	return j.Timeline == j.control.Timeline && j.control.MinRecoveryTimeline <= j.Timeline
}

// supplyHistory gives such a copy the member's own history file, if there is one, so that the
// restored cluster still knows its earlier timelines. PostgreSQL prefers the archive's.
func (j *job) supplyHistory(ctx context.Context) error {
	if j.Timeline <= 1 || !j.staysOnTimeline() || j.systemID(ctx) != j.SystemID {
		return nil
	}
	return disk.Copy(j.Data.HistoryPath(j.Timeline), j.data.HistoryPath(j.Timeline), j.data.FileMode())
}

// freeTimeline is the first of two numbers that the archive does not have. The promotion after the
// switch takes the second one, and does not ask the archive.
func (j *job) freeTimeline(ctx context.Context) (postgres.Timeline, error) {
	first := j.NewTimeline
	for t := first; t <= first+1; t++ {
		switch missing, err := j.archive.fetch(ctx, postgres.HistoryFileName(t), fetchedFile); {
		case err != nil:
			return 0, fmt.Errorf("look for an unused timeline: %w", err)
		case missing == nil:
			first = t + 1
		}
	}
	return first, nil
}

// fetchedFile is the name that PostgreSQL gives to a restored file, and deletes before the next.
const fetchedFile = "pg_wal/RECOVERYXLOG"

// newFetcher needs the backup's pg_control.
func (j *job) newFetcher() (*fetcher, error) {
	f := &fetcher{
		command: j.restoreCommand, dir: j.data.Path, output: j.file("restore_command.log"), env: j.environment(),
		patience: archivePatience, warnings: j.warnings,
		progress: func(text string) { j.update(func(st *restore.Status) { st.Detail = redact.Text(text) }) },
	}
	if j.tool.name != custom {
		f.missingStatus = 1
	}
	var err error
	f.known, err = postgres.WALFileName(j.control.Timeline, j.control.Checkpoint, j.control.WALSegmentSize)
	return f, err
}
