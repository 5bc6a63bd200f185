package datadir

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sort"

	"github.com/tanist-ha/tanist/postgres"
)

// pg_control says where the last checkpoint is, not where the WAL ends. Only the WAL can show
// whether a stopped server still has what it once flushed. There may be many gigabytes after the
// checkpoint, so the last page is found by bisection: all pages up to the flushed position are
// valid, and one that is unused or recycled has another address in its header.

// Stored returns how far the WAL in pg_wal reaches on its newest timeline. No server may be
// running. The result is never less than a position that a server has flushed there. That need not
// be the end of a record: PostgreSQL flushes and sends the first pages of a long one.
func (d *Dir) Stored(c *postgres.Control) (postgres.Position, error) {
	segments, err := d.segmentsFrom(c.Checkpoint, c.WALSegmentSize)
	if err != nil {
		return postgres.Position{}, err
	}
	for _, t := range slices.Backward(slices.Sorted(maps.Keys(segments))) {
		r := &walReader{dir: filepath.Join(d.Path, "pg_wal"), timeline: t, segmentSize: c.WALSegmentSize}
		end, err := r.storedEnd(segments[t])
		r.close()
		switch {
		case errors.Is(err, errNoRecord):
		case err != nil:
			d.warnOfFormat(err)
			return postgres.Position{}, fmt.Errorf("find the end of the WAL of timeline %d: %w", t, err)
		default:
			return postgres.Position{Timeline: t, LSN: end}, nil
		}
	}
	return postgres.Position{}, errors.New("pg_wal has no readable WAL since the last checkpoint")
}

// segmentsFrom lists by timeline where the segments in pg_wal begin, from the one that holds l on.
func (d *Dir) segmentsFrom(l postgres.LSN, size int) (map[postgres.Timeline][]postgres.LSN, error) {
	entries, err := os.ReadDir(filepath.Join(d.Path, "pg_wal"))
	if err != nil {
		return nil, fmt.Errorf("list the WAL: %w", err)
	}
	segments := map[postgres.Timeline][]postgres.LSN{}
	for _, e := range entries { // sorted by name, and so by position
		if t, at, err := postgres.ParseWALFileName(e.Name(), size); err == nil && at+postgres.LSN(size) > l {
			segments[t] = append(segments[t], at)
		}
	}
	return segments, nil
}

// storedEnd returns the end of the WAL in these segments, or errNoRecord if they are all unused.
func (r *walReader) storedEnd(segments []postgres.LSN) (postgres.LSN, error) {
	segment, err := r.lastValidPage(len(segments), func(i int) postgres.LSN { return segments[i] })
	if err != nil {
		return 0, err
	}
	page, err := r.lastValidPage(r.segmentSize/walPageSize,
		func(i int) postgres.LSN { return segment + postgres.LSN(i*walPageSize) })
	if err != nil {
		return 0, err
	}
	return r.endInPage(page)
}

// lastValidPage finds the last valid one of n pages.
func (r *walReader) lastValidPage(n int, page func(int) postgres.LSN) (postgres.LSN, error) {
	var failed error
	valid := sort.Search(n, func(i int) bool {
		err := r.load(page(i))
		if err != nil && !errors.Is(err, errNoRecord) {
			failed = err
		}
		return err != nil
	})
	switch {
	case failed != nil:
		return 0, failed
	case valid == 0:
		return 0, errNoRecord
	}
	return page(valid - 1), nil
}

// endInPage returns the end of the WAL, given its last page. A record that goes on in the next page
// counts up to the end of this one.
func (r *walReader) endInPage(page postgres.LSN) (postgres.LSN, error) {
	if err := r.load(page); err != nil {
		return 0, err
	}
	end, pageEnd := r.pageData(), page+walPageSize
	if binary.NativeEndian.Uint16(r.page[2:])&walContinues != 0 {
		rest := postgres.LSN(binary.NativeEndian.Uint32(r.page[16:]))
		if end += (rest + 7) &^ 7; rest < walRecordHeader && r.endsWithSwitch(page, rest) {
			return r.segmentEnd(page), nil
		}
	}
	for end < pageEnd {
		if end+postgres.LSN(binary.NativeEndian.Uint32(r.page[end-page:])) > pageEnd {
			break
		}
		next, err := r.record(end)
		if errors.Is(err, errNoRecord) {
			return end, nil
		}
		if end = next.end; err != nil {
			return 0, err
		}
		if end > pageEnd { // a switch
			return end, nil
		}
	}
	return pageEnd, nil
}

// endsWithSwitch reports whether the record whose last bytes begin a page is a segment switch,
// which consists of a header alone. It leaves that page loaded, if it can be read.
func (r *walReader) endsWithSwitch(page, rest postgres.LSN) bool {
	record, err := r.record(page - (walRecordHeader - rest))
	return r.load(page) == nil && err == nil && record.end == r.segmentEnd(page)
}

func (r *walReader) segmentEnd(l postgres.LSN) postgres.LSN {
	size := postgres.LSN(r.segmentSize)
	return l - l%size + size
}
