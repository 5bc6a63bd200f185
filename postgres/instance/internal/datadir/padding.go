package datadir

import (
	"encoding/binary"
	"os"
	"path/filepath"

	"github.com/tanist-ha/tanist/postgres"
)

// paddingBeforeCheckpoint returns the distance from the previous WAL record to the last checkpoint,
// if that record is a WAL switch. Otherwise, or if the WAL cannot be read, it returns 0: the caller
// then treats all WAL before the checkpoint as data.
func (d *Dir) paddingBeforeCheckpoint(c *postgres.Control) postgres.LSN {
	if c.WALSegmentSize == 0 || c.Checkpoint%postgres.LSN(c.WALSegmentSize) != walLongHeader {
		return 0 // it is not the first record of its segment
	}
	r := &walReader{dir: filepath.Join(d.Path, "pg_wal"), timeline: c.Timeline, segmentSize: c.WALSegmentSize}
	defer r.close()
	checkpoint, err := r.record(c.Checkpoint)
	if err != nil {
		return 0
	}
	previous, err := r.record(checkpoint.previous)
	if err != nil || previous.manager != 0 || previous.kind != walSegmentSwitch {
		return 0
	}
	return c.Checkpoint - previous.start
}

// PaddingOffset returns where the WAL switch record ends in f, a copy of the named segment. It
// returns 0 unless f has the full size, and its records are valid up to such a switch.
func PaddingOffset(f *os.File, name string) int64 {
	info, err := f.Stat()
	if err != nil {
		return 0
	}
	size := int(info.Size())
	_, first, err := postgres.ParseWALFileName(name, size)
	if err != nil {
		return 0
	}
	r := &walReader{excerpt: f, excerptAt: first, segmentSize: size}
	for at, err := r.firstRecordFrom(first); err == nil; {
		var record walRecord
		if record, err = r.record(at); err == nil && record.manager == 0 && record.kind == walSegmentSwitch {
			end := record.start + walRecordHeader
			if record.start < r.pageAt { // the record spans two pages
				end += walShortHeader
			}
			return int64(end - first)
		}
		at = record.end
	}
	return 0
}

// firstRecordFrom skips the rest of a record that began before a page.
func (r *walReader) firstRecordFrom(page postgres.LSN) (postgres.LSN, error) {
	for ; ; page += walPageSize {
		if err := r.load(page); err != nil {
			return 0, err
		}
		at := r.pageData()
		if binary.NativeEndian.Uint16(r.page[2:])&walContinues != 0 {
			at += (postgres.LSN(binary.NativeEndian.Uint32(r.page[16:])) + 7) &^ 7
		}
		if at < page+walPageSize {
			return at, nil
		}
	}
}
