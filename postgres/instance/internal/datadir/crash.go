package datadir

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/tanist-ha/tanist/postgres"
)

const (
	// maxCountedReplay bounds the reads of usedBytes, for which clients wait.
	maxCountedReplay = 1 << 30
	// maxUnfinishedRecord is how much of an unfinished record a hand-over may leave behind. A
	// standby that has that part replays the next timeline only when it has grown as far.
	maxUnfinishedRecord = 1 << 20
	// maxRecordSearch bounds the reads of LastRecordEnd, which each observation repeats.
	maxRecordSearch = 64 << 20
)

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
// other server, and for one that has not finished a checkpoint since its promotion.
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
	stored := end.LSN
	if end.LSN, err = r.lastRecordEnd(stored, maxUnfinishedRecord); err != nil {
		return nil, err
	}
	crash := &postgres.Crash{End: end, Unfinished: end.LSN < stored}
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

// LastRecordEnd returns the end of the last complete record, given the result of [Dir.Stored].
// It is 0 for a standby, whose WAL is never offered.
func (d *Dir) LastRecordEnd(c *postgres.Control, stored postgres.Position) (postgres.LSN, error) {
	if c.State == postgres.ControlArchiveRecovery || c.State == postgres.ControlShutDownInRecovery {
		return 0, nil
	}
	r := &walReader{dir: filepath.Join(d.Path, "pg_wal"), timeline: stored.Timeline, segmentSize: c.WALSegmentSize}
	defer r.close()
	return r.lastRecordEnd(stored.LSN, maxRecordSearch)
}

// lastRecordEnd returns the end of the last complete record in WAL that is stored up to end. A busy
// server writes whole pages, so its WAL often ends within a record. No recovery can use that part.
func (r *walReader) lastRecordEnd(end, limit postgres.LSN) (postgres.LSN, error) {
	if end%walPageSize != 0 {
		return end, nil
	}
	for page := end - walPageSize; end-page <= limit; page -= walPageSize {
		switch err := r.load(page); {
		case errors.Is(err, errNoRecord) && page == end-walPageSize: // a switch has padded the segment
			return end, nil
		case err != nil:
			return 0, fmt.Errorf("read the WAL page at %s: %w", page, err)
		}
		if first := r.firstRecord(); first <= page+walPageSize {
			return r.endOfRecords(first)
		}
	}
	return 0, fmt.Errorf("it ends at %s, within a record of over %d MB", end, uint64(limit>>20))
}

// firstRecord is the position after what the current page has of a record from earlier pages. It
// lies beyond the page if that record goes on.
func (r *walReader) firstRecord() postgres.LSN {
	if binary.NativeEndian.Uint16(r.page[2:])&walContinues == 0 {
		return r.pageAt
	}
	rest := postgres.LSN(binary.NativeEndian.Uint32(r.page[16:]))
	return r.pageData() + (rest+7)&^7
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
