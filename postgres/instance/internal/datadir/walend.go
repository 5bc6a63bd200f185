package datadir

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// The layout of WAL pages and records (PostgreSQL source, xlog_internal.h and xlogrecord.h).
const (
	walPageSize      = 8192
	walShortHeader   = 24
	walLongHeader    = 40 // of the first page of a segment
	walRecordHeader  = 24
	walChecksumAt    = 20
	walContinues     = 0x1  // page flag: it begins with the rest of a record
	walSegmentSwitch = 0x40 // record type of resource manager 0: the rest of the segment is unused
)

var (
	errNoRecord = errors.New("no valid WAL record")
	castagnoli  = crc32.MakeTable(crc32.Castagnoli)
)

// WALEnd returns the end of the valid WAL in pg_wal, reading from the end of a record. A restarted
// standby does not report this until it has replayed that far. With an error, the result is a lower
// bound.
//
// Only one timeline is read. If pg_wal has WAL of a newer one, PostgreSQL alone knows what it will
// replay, and the end is unknown.
func (d *Dir) WALEnd(ctx context.Context, from postgres.Position) (postgres.LSN, error) {
	r := &walReader{dir: filepath.Join(d.Path, "pg_wal"), timeline: from.Timeline}
	defer r.close()
	if err := r.checkStart(from.LSN); err != nil {
		d.warnOfFormat(err)
		return from.LSN, err
	}
	end := from.LSN
	next, err := r.record(end)
	if err == nil {
		// A recycled segment has old records with valid checksums. They point back to another
		// place.
		var last walRecord
		if last, err = r.record(next.previous); err == nil && last.end != end {
			err = errNoRecord
		}
	}
	for err == nil {
		last := next
		if end, err = last.end, ctx.Err(); err != nil {
			break
		}
		if next, err = r.record(end); err == nil && next.previous != last.start {
			err = errNoRecord
		}
	}
	if errors.Is(err, errNoRecord) {
		return end, nil
	}
	return end, fmt.Errorf("read the WAL after %s: %w", end, err)
}

// RecordAt returns the WAL from a position to the end of the record that begins there, with the
// headers of its pages.
func (d *Dir) RecordAt(from postgres.Position, segmentSize int) (raw []byte, err error) {
	r := &walReader{dir: filepath.Join(d.Path, "pg_wal"), timeline: from.Timeline, segmentSize: segmentSize}
	defer r.close()
	record, err := r.record(from.LSN)
	for at := from.LSN; err == nil && at < record.end; at = r.pageAt + walPageSize {
		if err = r.load(at - at%walPageSize); err == nil {
			raw = append(raw, r.page[at-r.pageAt:min(record.end-r.pageAt, walPageSize)]...)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("read the WAL record at %s: %w", from.LSN, err)
	}
	return raw, nil
}

// walReader reads the records of one timeline.
type walReader struct {
	dir         string
	timeline    postgres.Timeline
	history     postgres.History // of timeline, if the WAL of its ancestors is read too
	segmentSize int

	// excerpt, if set, is read instead of dir. It has the WAL from the page excerptAt on.
	excerpt   io.ReaderAt
	excerptAt postgres.LSN

	file   *os.File
	fileAt postgres.LSN
	page   [walPageSize]byte
	pageAt postgres.LSN // 0: page is empty
	format walFormat    // of page
}

// walRecord is the place and the type of a valid record.
type walRecord struct {
	start, end, previous postgres.LSN
	manager, kind        byte
}

// checkStart makes sure that finding no record will mean that there is none: the segment of the
// last replayed record has the expected format, and no newer timeline continues from it.
func (r *walReader) checkStart(from postgres.LSN) error {
	entries, err := os.ReadDir(r.dir)
	if err != nil {
		return fmt.Errorf("list the WAL: %w", err)
	}
	if r.segmentSize == 0 {
		r.segmentSize = segmentSizeOf(entries)
	}
	if from == 0 || r.segmentSize == 0 {
		return errors.New("the replay position or the size of WAL segments is unknown")
	}
	first := from - 1 - (from-1)%postgres.LSN(r.segmentSize)
	if err := r.load(first); err != nil {
		return fmt.Errorf("read the WAL segment at %s: %w", first, err)
	}
	for _, e := range entries {
		t, at, err := postgres.ParseWALFileName(e.Name(), r.segmentSize)
		if err == nil && t > r.timeline && at >= first {
			return fmt.Errorf("pg_wal has WAL of timeline %d, and the replay is on timeline %d", t, r.timeline)
		}
	}
	return nil
}

// segmentSizeOf returns the size of the segments among the entries of pg_wal, or 0 if unknown.
func segmentSizeOf(entries []os.DirEntry) int {
	for _, e := range entries {
		if len(e.Name()) != 24 {
			continue
		}
		if info, err := e.Info(); err == nil && info.Size() != 0 { // else it was recycled meanwhile
			return int(info.Size())
		}
	}
	return 0
}

// endOfRecords returns where the chain of valid records that begins at a position ends.
func (r *walReader) endOfRecords(at postgres.LSN) (postgres.LSN, error) {
	for previous := postgres.LSN(0); ; {
		next, err := r.record(at)
		if errors.Is(err, errNoRecord) || err == nil && previous != 0 && next.previous != previous {
			return at, nil
		}
		if err != nil {
			return at, err
		}
		at, previous = next.end, next.start
	}
}

// record reads the record that begins at a position, or after the page header there.
func (r *walReader) record(at postgres.LSN) (walRecord, error) {
	if at%8 != 0 {
		return walRecord{}, errNoRecord
	}
	if err := r.load(at - at%walPageSize); err != nil {
		return walRecord{}, err
	}
	start := max(at, r.pageData())
	length := int(binary.NativeEndian.Uint32(r.page[start-r.pageAt:]))
	if length < walRecordHeader {
		return walRecord{}, errNoRecord
	}
	header, sum := make([]byte, 0, walRecordHeader), uint32(0)
	for at = start; ; at = r.pageData() {
		part := r.page[at-r.pageAt:]
		part = part[:min(len(part), length)]
		n := min(len(part), walRecordHeader-len(header))
		header, sum = append(header, part[:n]...), crc32.Update(sum, castagnoli, part[n:])
		if at, length = at+postgres.LSN(len(part)), length-len(part); length == 0 {
			return r.complete(header, sum, start, at)
		}
		if err := r.load(at); err != nil {
			return walRecord{}, err
		}
		switch flags := binary.NativeEndian.Uint16(r.page[2:]); {
		case flags&r.format.overwrites != 0:
			return r.record(at)
		case flags&walContinues == 0 || int(binary.NativeEndian.Uint32(r.page[16:])) != length:
			return walRecord{}, errNoRecord
		}
	}
}

// complete checks a record of which all bytes were read. sum is the checksum of its data.
func (r *walReader) complete(header []byte, sum uint32, start, end postgres.LSN) (walRecord, error) {
	if crc32.Update(sum, castagnoli, header[:walChecksumAt]) != binary.NativeEndian.Uint32(header[walChecksumAt:]) {
		return walRecord{}, errNoRecord
	}
	unit := postgres.LSN(8)
	kind, manager := header[walKindAt]&0xF0, header[walManagerAt]
	if manager == 0 && kind == walSegmentSwitch {
		unit = postgres.LSN(r.segmentSize)
	}
	previous := postgres.LSN(binary.NativeEndian.Uint64(header[8:]))
	end = (end + unit - 1) / unit * unit
	return walRecord{start: start, end: end, previous: previous, manager: manager, kind: kind}, nil
}

// pageData is the position after the header of the current page.
func (r *walReader) pageData() postgres.LSN {
	if r.pageAt%postgres.LSN(r.segmentSize) == 0 {
		return r.pageAt + walLongHeader
	}
	return r.pageAt + walShortHeader
}

// load makes the page that begins at a position the current one.
func (r *walReader) load(at postgres.LSN) error {
	if at == r.pageAt && at != 0 {
		return nil
	}
	r.pageAt = 0
	switch err := r.readPage(at); {
	case errors.Is(err, io.EOF):
		return errNoRecord
	case err != nil:
		return err
	case at == 0 || postgres.LSN(binary.NativeEndian.Uint64(r.page[8:])) != at:
		return errNoRecord // unused, or left from before the segment was recycled
	}
	if err := r.checkFormat(at); err != nil {
		return err
	}
	r.pageAt = at
	return nil
}

// readPage reads the page at a position, whatever it contains.
func (r *walReader) readPage(at postgres.LSN) (err error) {
	if r.excerpt != nil {
		_, err = r.excerpt.ReadAt(r.page[:], int64(at-r.excerptAt))
	} else if err = r.open(at - at%postgres.LSN(r.segmentSize)); err == nil {
		_, err = r.file.ReadAt(r.page[:], int64(at-r.fileAt))
	}
	return err
}

// open makes the segment that begins at a position the current one.
func (r *walReader) open(at postgres.LSN) error {
	if r.file != nil && r.fileAt == at {
		return nil
	}
	r.close()
	timeline := timelineAt(r.timeline, r.history, at+postgres.LSN(r.segmentSize)-1)
	name, err := postgres.WALFileName(timeline, at, r.segmentSize)
	if err != nil {
		return err
	}
	path := filepath.Join(r.dir, name)
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0) // whatever is there, an observation must end
	if errors.Is(err, fs.ErrNotExist) {
		// PostgreSQL deletes a segment before it gives that name to the copy from the archive.
		if disk.MayExist(filepath.Join(r.dir, "RECOVERYXLOG")) {
			return fmt.Errorf("%s may be being restored from the archive", name)
		}
		if f, err = os.Open(path); errors.Is(err, fs.ErrNotExist) {
			return errNoRecord
		}
	}
	r.file, r.fileAt = f, at
	return err
}

func (r *walReader) close() {
	if r.file != nil {
		_ = r.file.Close() // it was only read
		r.file = nil
	}
}
