package datadir

import (
	"context"
	"encoding/binary"
	"fmt"
	"path/filepath"

	"github.com/tanist-ha/tanist/postgres"
)

// The beginning of a checkpoint record (PostgreSQL source, xlogrecord.h and pg_control.h).
const (
	walKindAt             = 16
	walManagerAt          = 17
	walShutdownCheckpoint = 0x00 // record types of resource manager 0
	walOnlineCheckpoint   = 0x10
	walShortData          = 255 // follows the header; then come a length and the redo position
	walRedoAt             = walRecordHeader + 2
)

// RedoBefore returns where a recovery begins that starts from the last checkpoint before fork. No
// older WAL is read by a start, or by pg_rewind from a server that has left our timeline at fork.
// No server may be running. It fails if the search leaves the timeline of pg_control's checkpoint.
func (d *Dir) RedoBefore(ctx context.Context, c *postgres.Control, fork postgres.LSN) (postgres.LSN, error) {
	r := &walReader{dir: filepath.Join(d.Path, "pg_wal"), timeline: c.Timeline, segmentSize: c.WALSegmentSize}
	defer r.close()
	for at := min(c.Checkpoint, fork); ctx.Err() == nil; {
		record, err := r.record(at)
		redo := postgres.LSN(0)
		if err == nil && record.start < fork {
			redo, err = r.redoOf(record)
		}
		if err == nil && record.previous >= at {
			err = errNoRecord
		}
		if err != nil {
			return 0, fmt.Errorf("find the last checkpoint before %s: at %s: %w", fork, at, err)
		}
		if redo != 0 {
			backup, err := d.ReplaysFrom(c)
			return min(redo, backup), err
		}
		at = record.previous
	}
	return 0, context.Cause(ctx)
}

// replayReader reads the newest timeline in pg_wal, and its ancestors.
func (d *Dir) replayReader(c *postgres.Control) (*walReader, error) {
	end, err := d.Stored(c)
	if err != nil {
		return nil, err
	}
	history, err := d.ReadHistory(end.Timeline)
	if err != nil {
		return nil, err
	}
	r := &walReader{dir: d.Under("pg_wal"), timeline: end.Timeline, history: history, segmentSize: c.WALSegmentSize}
	return r, nil
}

// redoRecord reads the first record that a recovery from a checkpoint replays.
func (r *walReader) redoRecord(at postgres.LSN) (walRecord, error) {
	checkpoint, err := r.record(at)
	if err != nil {
		return walRecord{}, err
	}
	redo, err := r.redoOf(checkpoint)
	if err != nil {
		return walRecord{}, err
	}
	return r.record(redo)
}

// recordAfter reads the record that follows last.
func (r *walReader) recordAfter(last walRecord) (walRecord, error) {
	next, err := r.record(last.end)
	if err == nil && next.previous != last.start {
		err = errNoRecord
	}
	return next, err
}

// redoOf returns the redo position of a checkpoint record, and 0 for any other record.
func (r *walReader) redoOf(record walRecord) (postgres.LSN, error) {
	if record.manager != 0 || record.kind > walOnlineCheckpoint {
		return 0, nil
	}
	var buffer [walRedoAt + 8]byte
	if err := r.readHead(record, buffer[:]); err != nil {
		return 0, err
	}
	redo := postgres.LSN(binary.NativeEndian.Uint64(buffer[walRedoAt:]))
	if buffer[walRecordHeader] != walShortData || redo == 0 || redo > record.start {
		return 0, fmt.Errorf("the checkpoint record at %s has an unknown format", record.start)
	}
	return redo, nil
}

// readHead fills a buffer with the first bytes of a record.
func (r *walReader) readHead(record walRecord, buffer []byte) error {
	for at := record.start; len(buffer) > 0 && at < record.end; at = r.pageAt + walPageSize {
		if err := r.load(at - at%walPageSize); err != nil {
			return err
		}
		buffer = buffer[copy(buffer, r.page[max(at, r.pageData())-r.pageAt:]):]
	}
	return nil
}

// dataHead returns the first n bytes of the data of a record that refers to no block.
func (r *walReader) dataHead(record walRecord, n int) ([]byte, error) {
	head := make([]byte, walRecordHeader+3+5+5+n)
	if err := r.readHead(record, head); err != nil {
		return nil, err
	}
	if head = head[walRecordHeader:]; head[0] == walOrigin {
		head = head[3:]
	}
	if head[0] == walTopLevelXID {
		head = head[5:]
	}
	switch head[0] {
	case walShortData:
		return head[2:][:n], nil
	case walLongData:
		return head[5:][:n], nil
	}
	return nil, fmt.Errorf("the WAL record at %s has an unknown format", record.start)
}
