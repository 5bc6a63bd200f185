package datadir

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/tanist-ha/tanist/postgres"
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

// KeepShortTimeline lets standbys stream across a timeline that began and ended in one segment. It
// is called after the promotion that has ended it.
//
// With archive_mode, PostgreSQL has renamed that segment to ".partial". But a WAL sender reads the
// end of the timeline before from this very file, and reports it as removed (PostgreSQL source,
// WalSndSegmentOpen). A hard link would not do, because segments are recycled.
func (d *Dir) KeepShortTimeline() error {
	history := d.Target().History
	if len(history) < 2 {
		return nil
	}
	begin, short := history[len(history)-2].LSN, history[len(history)-1].Parent
	folder := filepath.Join(d.Path, "pg_wal")
	entries, err := os.ReadDir(folder)
	for _, e := range entries {
		name, isPartial := strings.CutSuffix(e.Name(), ".partial")
		if !isPartial || disk.MayExist(filepath.Join(folder, name)) {
			continue
		}
		info, err := e.Info()
		if err != nil {
			continue // a checkpoint has removed it
		}
		if first, err := postgres.WALFileName(short, begin, int(info.Size())); err == nil && name == first {
			return d.copyPartial(folder, name)
		}
	}
	return err
}

// copyPartial marks the copy as archived first, because it is not a complete segment.
func (d *Dir) copyPartial(folder, name string) error {
	if err := disk.Write(filepath.Join(folder, "archive_status", name+".done"), nil, d.FileMode()); err != nil {
		return err
	}
	segment := filepath.Join(folder, name)
	partial, err := os.Open(segment + ".partial")
	if err != nil {
		return err
	}
	defer partial.Close()
	return d.installSegment(segment, partial)
}

// installSegment creates a file in pg_wal, which appears there only when it is complete.
func (d *Dir) installSegment(segment string, content io.Reader) error {
	folder := filepath.Dir(segment)
	temporary := filepath.Join(folder, fmt.Sprint("xlogtemp.", os.Getpid())) // crash recovery removes these
	defer os.Remove(temporary)
	if err := disk.Create(temporary, content); err != nil {
		return err
	}
	return errors.Join(os.Chmod(temporary, d.FileMode()), os.Rename(temporary, segment), disk.SyncFolder(folder))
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
