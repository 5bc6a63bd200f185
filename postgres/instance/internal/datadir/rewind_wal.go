package datadir

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// A rewound server replays from the redo position of the last common checkpoint. But pg_rewind
// deletes the segments that the source has removed, and at best spares those from the checkpoint
// record on (PostgreSQL source, findLastCheckpoint). Under write load a checkpoint is spread over
// many segments, so they are held open during the rewind, and put back afterwards.

// Fork returns where the WAL of the server that is to be followed diverges from ours. Without a
// lineage the result is the highest position.
func (d *Dir) Fork(c *postgres.Control, up *postgres.Lineage) (postgres.LSN, error) {
	if up == nil {
		return math.MaxUint64, nil
	}
	own := postgres.Standing{Position: postgres.Position{Timeline: max(c.Timeline, c.MinRecoveryTimeline)}}
	own.History, _ = d.ReadHistory(own.Position.Timeline) // timeline 1 has none
	fork, known := postgres.Leaves(own, *up)
	if !known {
		return 0, fmt.Errorf("the position where timeline %d diverged from the leader's WAL is unknown",
			own.Position.Timeline)
	}
	return fork, nil
}

// HoldForRewind holds the segments that the server may have to replay after a rewind from up. It
// holds no others, because pg_rewind may need their space.
func (d *Dir) HoldForRewind(ctx context.Context, c *postgres.Control, up *postgres.Lineage) *HeldWAL {
	from, to := postgres.LSN(0), postgres.LSN(math.MaxUint64)
	if fork, err := d.Fork(c, up); err == nil && up != nil {
		from, _ = d.RedoBefore(ctx, c, fork) // if it is unknown, all older segments are held
		to = fork
	}
	entries, _ := os.ReadDir(filepath.Join(d.Path, "pg_wal")) // unreadable: pg_rewind reports that
	own := max(c.Timeline, c.MinRecoveryTimeline)
	history, hasHistory := d.historyOf(own)
	var names []string
	for _, e := range entries {
		t, start, err := postgres.ParseWALFileName(e.Name(), c.WALSegmentSize)
		end := start + postgres.LSN(c.WALSegmentSize)
		// The segment in which we left a timeline is incomplete. The source may still be on it.
		isPartial := hasHistory && t < timelineAt(own, history, end-1)
		if err == nil && from < end && end <= to && !isPartial {
			names = append(names, e.Name())
		}
	}
	var limit unix.Rlimit
	if unix.Getrlimit(unix.RLIMIT_NOFILE, &limit) == nil { // the agent needs descriptors, too
		names = names[:min(uint64(len(names)), limit.Cur/2)]
	}
	return d.HoldWAL(names)
}

// PutBackWAL restores the held segments that pg_rewind has deleted, and that its result replays. c
// is pg_control after the rewind. It returns how many it has restored.
func (d *Dir) PutBackWAL(ctx context.Context, c *postgres.Control, held *HeldWAL) (count int, err error) {
	label, err := d.readBackupLabel()
	source := max(c.Timeline, c.MinRecoveryTimeline)
	history, ok := d.historyOf(source)
	if label == nil || !ok {
		return 0, err
	}
	names := slices.DeleteFunc(held.names(), func(name string) bool {
		t, start, err := postgres.ParseWALFileName(name, c.WALSegmentSize)
		last := start + postgres.LSN(c.WALSegmentSize) - 1
		isReplayed := err == nil && last >= label.start && t == timelineAt(source, history, last)
		if isReplayed && !disk.SurelyExists(filepath.Join(held.dir, name)) {
			return false
		}
		held.Release(name)
		return true
	})
	for _, name := range names {
		if ctx.Err() != nil {
			return count, context.Cause(ctx)
		}
		if err := d.putBack(held, name, c.WALSegmentSize); err != nil {
			return count, fmt.Errorf("put %s back into pg_wal: %w", name, err)
		}
		held.Release(name) // so the copies take no more space than the originals did
		count++
	}
	return count, nil
}

// putBack does not flush the segment: the whole data directory is flushed after a rewind.
func (d *Dir) putBack(held *HeldWAL, name string, segmentSize int) error {
	path := filepath.Join(held.dir, name)
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, d.FileMode())
	if err != nil {
		return err
	}
	if err := errors.Join(held.copyTo(f, name, segmentSize), f.Close()); err != nil {
		return errors.Join(err, os.Remove(path))
	}
	// Without a status the segment would be archived a second time, which many archives refuse.
	return os.WriteFile(filepath.Join(held.dir, "archive_status", name+".done"), nil, d.FileMode())
}
