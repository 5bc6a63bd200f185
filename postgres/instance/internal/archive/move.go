package archive

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/instance/internal/slots"
)

// Most of a long backlog is in pg_wal only because it is not archived. Those segments are renamed
// into the folder, which takes no time and no space. On another file system they are copied, and
// then deleted.

// canMove reports whether segments can be renamed into the folder.
func (a *Archiver) canMove() bool { return disk.CanRename(a.walFolder(), a.Data.StateDir) }

// removeUnneeded deletes the unneeded segments that no longer wait in pg_wal. A standby would do so
// only at a restartpoint, and on a full volume it cannot receive the WAL for one.
func (a *Archiver) removeUnneeded(unneeded []string) {
	if len(unneeded) == 0 {
		return
	}
	if err := a.removeArchivedBefore(unneeded[len(unneeded)-1]); err != nil {
		a.Log.Warn("could not remove the WAL that the server no longer needs", "error", err)
	}
}

// unneeded returns the segments among files that the stopped server no longer needs. leader is whom
// it will follow; nil if that has all its WAL.
func (a *Archiver) unneeded(
	ctx context.Context, c *postgres.Control, leader *postgres.Lineage, files []string,
) []string {
	needed, err := a.neededFrom(ctx, c, leader)
	if err != nil {
		a.Log.Info("it is unknown which WAL the server still needs: all unarchived files are copied", "reason", err)
		return nil
	}
	return slices.DeleteFunc(slices.Clone(files), func(name string) bool {
		_, start, err := postgres.ParseWALFileName(name, c.WALSegmentSize)
		return err != nil || start+postgres.LSN(c.WALSegmentSize) >= needed
	})
}

// neededFrom is the position from which PostgreSQL would keep WAL that is archived (PostgreSQL
// source, KeepLogSeg), or from which a rewind reads it.
func (a *Archiver) neededFrom(
	ctx context.Context, c *postgres.Control, leader *postgres.Lineage,
) (postgres.LSN, error) {
	fork, err := a.Data.Fork(c, leader)
	if err != nil {
		return 0, err
	}
	redo, noRedo := a.Data.RedoBefore(ctx, c, fork)
	restart, noRestart := slots.OldestRestart(a.Data)
	summarized, noSummaries := a.summarizedUpTo(ctx)
	keep, noKeep := a.keepSize(ctx)
	recent := c.Checkpoint - min(c.Checkpoint, keep)
	return min(redo, restart, summarized, recent), errors.Join(noRedo, noRestart, noSummaries, noKeep)
}

// keepSize is wal_keep_size in bytes.
func (a *Archiver) keepSize(ctx context.Context) (postgres.LSN, error) {
	text, err := a.Conf.QuerySetting(ctx, "wal_keep_size")
	if err != nil {
		return 0, err
	}
	megabytes, err := strconv.ParseUint(text, 10, 32)
	return postgres.LSN(megabytes << 20), err
}

// summarizedUpTo is where the WAL summarizer will go on. If it lacks that WAL, it fails for good.
// Without a summarizer the result is the highest position.
func (a *Archiver) summarizedUpTo(ctx context.Context) (end postgres.LSN, err error) {
	if a.Data.Major() < 17 {
		return math.MaxUint64, nil
	}
	if on, err := a.Conf.QuerySetting(ctx, "summarize_wal"); err != nil || on == "off" {
		return math.MaxUint64, err
	}
	entries, err := os.ReadDir(filepath.Join(a.walFolder(), "summaries"))
	for _, e := range entries {
		var timeline, from, to uint64
		if _, err := fmt.Sscanf(e.Name(), "%08X%016X%016X.summary", &timeline, &from, &to); err == nil {
			end = max(end, postgres.LSN(to))
		}
	}
	return end, err
}

// moveAside renames segments of pg_wal, which are sorted by name, into the folder. It stops without
// an error where the file system cannot do that. The marks are on disk first: wherever a kill
// leaves a segment, it is marked there.
func (a *Archiver) moveAside(folder string, segments []string) error {
	if err := disk.MakeFolder(filepath.Join(folder, "archive_status")); err != nil {
		return err
	}
	if err := errors.Join(a.removeArchivedBefore(segments[len(segments)-1]), markAhead(folder, segments)); err != nil {
		return err
	}
	var err error
	for _, name := range segments {
		if err = os.Rename(filepath.Join(a.walFolder(), name), filepath.Join(folder, name)); err != nil {
			break
		}
	}
	if errors.Is(err, unix.EXDEV) { // as between folders with different quotas
		err = nil
	}
	return errors.Join(err, disk.SyncFolder(folder), disk.SyncFolder(a.walFolder()))
}

// markAhead marks files as ready that are not in the folder yet.
func markAhead(folder string, files []string) error {
	for _, name := range files {
		if !isKept(folder, name) { // an incomplete copy must not get a mark
			if err := os.Remove(filepath.Join(folder, name)); err != nil && !errors.Is(err, os.ErrNotExist) {
				return err
			}
		}
	}
	if err := disk.SyncFolder(folder); err != nil {
		return err
	}
	for _, name := range files {
		if err := os.WriteFile(statusPath(folder, name)+".ready", nil, 0o600); err != nil {
			return err
		}
	}
	return disk.SyncFolder(filepath.Join(folder, "archive_status"))
}

// removeArchivedBefore removes the archived segments up to one that is not needed, as the next
// checkpoint would. Otherwise pg_wal would have a gap, and its oldest file would no longer show how
// far back it reaches.
func (a *Archiver) removeArchivedBefore(unneeded string) error {
	const timelineDigits = 8
	for _, name := range a.markedAsArchived() {
		if !isSegment(name) || name[timelineDigits:] > unneeded[timelineDigits:] {
			continue
		}
		for _, path := range []string{filepath.Join(a.walFolder(), name), statusPath(a.walFolder(), name) + ".done"} {
			if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
				return err
			}
		}
	}
	return nil
}
