package datadir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"

	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

var segmentName = regexp.MustCompile(`^[0-9A-F]{24}$`)

// timelineDigits is the length of the timeline in the name of a WAL segment.
const timelineDigits = 8

// ExcludeSuperseded keeps the segments in which a timeline has ended from being archived.
//
// A standby whose upstream was lost has such a segment in part, and no status for it. At its first
// checkpoint as a primary, PostgreSQL queues every segment without a status. Each member's part is
// different, so the archive refuses the second one, and takes no WAL from then on. No recovery
// needs them: the segment of the next timeline has the same records.
func (d *Dir) ExcludeSuperseded() error {
	folder := filepath.Join(d.Path, "pg_wal")
	entries, err := os.ReadDir(folder)
	if err != nil {
		return fmt.Errorf("list the WAL segments: %w", err)
	}
	var errs []error
	before := map[string]string{} // by the segment's number: its name on the timeline before
	for _, e := range entries {   // sorted by name, and so by timeline
		if !segmentName.MatchString(e.Name()) {
			continue
		}
		number := e.Name()[timelineDigits:]
		status := filepath.Join(folder, "archive_status", before[number])
		if before[number] != "" && !disk.MayExist(status+".ready") && !disk.MayExist(status+".done") {
			errs = append(errs, os.WriteFile(status+".done", nil, d.FileMode()))
		}
		before[number] = e.Name()
	}
	return errors.Join(errs...)
}

// MarkReceived marks the segments of a new clone as archived, as a standby does with all that it
// receives. pg_basebackup leaves the last one without a status, so a promotion would archive it a
// second time. An archive_command that refuses to replace a file would then block the archiver.
func (d *Dir) MarkReceived() error {
	folder := filepath.Join(d.Path, "pg_wal")
	entries, err := os.ReadDir(folder)
	for _, e := range entries {
		if segmentName.MatchString(e.Name()) {
			status := filepath.Join(folder, "archive_status", e.Name())
			err = errors.Join(err, os.WriteFile(status+".done", nil, d.FileMode()))
		}
	}
	if err != nil {
		return fmt.Errorf("mark the WAL of the clone as archived: %w", err)
	}
	return nil
}
