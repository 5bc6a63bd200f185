package datadir

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/tanist-ha/tanist/postgres"
)

// maxCountedReplay bounds the reads of usedBytes, for which clients wait.
const maxCountedReplay = 1 << 30

// RecoveryRange returns the WAL that a crash recovery replays. No server may be running.
func (d *Dir) RecoveryRange(
	ctx context.Context, c *postgres.Control,
) (redo postgres.LSN, end postgres.Position, err error) {
	if end, err = d.Stored(c); err != nil {
		return 0, end, err
	}
	redo, err = d.RedoBefore(ctx, c, end.LSN)
	return redo, end, err
}

// ReadCrash describes a crashed primary, of which no process may be left. It returns nil for any
// other server, and for one that has not finished a checkpoint since its promotion. It fails if the
// WAL may end within a record: no restarted server would report that position again, and a standby
// that has the first pages could not follow the next timeline until that has grown as far.
func (d *Dir) ReadCrash(ctx context.Context, c *postgres.Control) (*postgres.Crash, error) {
	wasPrimary := c.State == postgres.ControlInProduction || c.State == postgres.ControlShuttingDown
	if !wasPrimary || c.MinRecoveryTimeline > c.Timeline || d.IsRestored() {
		return nil, nil
	}
	redo, end, err := d.RecoveryRange(ctx, c)
	if err != nil || end.Timeline != c.Timeline {
		return nil, err
	}
	r := &walReader{dir: filepath.Join(d.Path, "pg_wal"), timeline: c.Timeline, segmentSize: c.WALSegmentSize}
	defer r.close()
	if end.LSN%walPageSize == 0 && r.load(end.LSN-walPageSize) == nil { // else a switch has padded it
		return nil, fmt.Errorf("it may end within a record, at %s", end.LSN)
	}
	crash := &postgres.Crash{End: end}
	if crash.Replay, err = r.usedBytes(redo, end.LSN); err != nil {
		return nil, fmt.Errorf("measure the WAL since %s: %w", redo, err)
	}
	slots, err := os.ReadDir(filepath.Join(d.Path, "pg_replslot"))
	if err != nil {
		return nil, fmt.Errorf("list the replication slots: %w", err)
	}
	for _, slot := range slots {
		crash.Slots = append(crash.Slots, slot.Name())
	}
	return crash, nil
}

// usedBytes measures the WAL between two positions without the padding after segment switches.
// With archive_timeout, the WAL of a quiet server is nearly all padding.
func (r *walReader) usedBytes(from, to postgres.LSN) (used uint64, err error) {
	for at := from - from%walPageSize; at < to && used < maxCountedReplay; at = r.segmentEnd(at) {
		last := r.segmentEnd(at) - walPageSize
		if r.load(last) != nil {
			page := func(i int) postgres.LSN { return at + postgres.LSN(i*walPageSize) }
			if last, err = r.lastValidPage(int((last-at)/walPageSize), page); err != nil {
				return 0, err
			}
		}
		used += uint64(last + walPageSize - at)
	}
	return used, nil
}
