package datadir

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// A primary that is down has no WAL sender. Its agent then reads the last WAL from pg_wal, and the
// agent of a standby writes it as a WAL receiver would (safety 7.10).

// WALRange is a part of one timeline.
type WALRange struct {
	Timeline    postgres.Timeline
	From, To    postgres.LSN
	SegmentSize int
}

// segmentPart is the part of a range that lies in one segment.
type segmentPart struct {
	name         string
	at           postgres.LSN
	offset, size int64
}

// eachSegment calls do for the parts of the range, in order.
func (w WALRange) eachSegment(do func(segmentPart) error) error {
	size := postgres.LSN(w.SegmentSize)
	for at := w.From; at < w.To; at += size - at%size {
		name, err := postgres.WALFileName(w.Timeline, at, w.SegmentSize)
		if err != nil {
			return err
		}
		if err := do(segmentPart{name, at, int64(at % size), int64(min(size-at%size, w.To-at))}); err != nil {
			return fmt.Errorf("WAL segment %s: %w", name, err)
		}
	}
	return nil
}

// SendWAL writes a range of pg_wal to out. It flushes each segment first: a crashed server may not
// have, and no standby must get WAL that a power cut could take from its primary.
func (d *Dir) SendWAL(w WALRange, out io.Writer) error {
	return w.eachSegment(func(p segmentPart) error {
		f, err := os.Open(filepath.Join(d.Under("pg_wal"), p.name))
		if err != nil {
			return err
		}
		defer f.Close()
		if err := f.Sync(); err != nil {
			return err
		}
		// If the server crashed over a failed flush, the cache has pages that the disk lacks.
		if err := unix.Fadvise(int(f.Fd()), p.offset, 0, unix.FADV_DONTNEED); err != nil {
			return fmt.Errorf("drop the cached pages: %w", err)
		}
		_, err = io.CopyN(out, io.NewSectionReader(f, p.offset, p.size), p.size)
		return err
	})
}

// FetchedWAL is downloaded WAL that continues a standby's own. It is not in pg_wal yet.
type FetchedWAL struct {
	WALRange // what the standby lacks

	dir    *Dir
	file   *os.File     // has no name, so that a killed agent leaves nothing behind
	fileAt postgres.LSN // the standby's last page, which both must agree on
}

// FetchWAL downloads the WAL up to end that a standby lacks, and verifies it. replayed is the
// standby's replay position. The result is nil if it lacks nothing. Otherwise close it.
func (d *Dir) FetchWAL(
	ctx context.Context, replayed postgres.LSN, end postgres.Position, segmentSize int,
	download func(from postgres.LSN) (io.ReadCloser, error),
) (*FetchedWAL, error) {
	ownEnd, err := d.WALEnd(ctx, postgres.Position{Timeline: end.Timeline, LSN: replayed})
	if err != nil || ownEnd >= end.LSN {
		return nil, err
	}
	own := &walReader{dir: d.Under("pg_wal"), timeline: end.Timeline, segmentSize: segmentSize}
	defer own.close()
	from, err := own.endWithoutPadding(ownEnd)
	if err != nil {
		return nil, fmt.Errorf("read the WAL before %s: %w", ownEnd, err)
	}
	w := &FetchedWAL{WALRange: WALRange{end.Timeline, from, end.LSN, segmentSize}, dir: d}
	w.fileAt = from - 1 - (from-1)%walPageSize
	if err = w.stage(download); err == nil {
		err = w.verify(own, ownEnd)
	}
	if err != nil {
		w.Close()
		return nil, err
	}
	return w, nil
}

// endWithoutPadding takes back the padding of a switched segment. The replay skips that, so the WAL
// receiver may not have written it.
func (r *walReader) endWithoutPadding(end postgres.LSN) (postgres.LSN, error) {
	size := postgres.LSN(r.segmentSize)
	if end%size != 0 {
		return end, nil
	}
	page := func(i int) postgres.LSN { return end - size + postgres.LSN(i*walPageSize) }
	last, err := r.lastValidPage(r.segmentSize/walPageSize, page)
	return last + walPageSize, err
}

// stage downloads the WAL into a temporary file.
func (w *FetchedWAL) stage(download func(from postgres.LSN) (io.ReadCloser, error)) (err error) {
	size := int64(w.To - w.fileAt)
	if free := disk.Free(w.dir.Under("pg_wal")); free != nil && *free < 2*(size+int64(w.SegmentSize)) {
		return fmt.Errorf("pg_wal has too little free space for %d bytes of WAL", size)
	}
	if w.file, err = w.dir.createWALTemp(); err != nil {
		return err
	}
	if err := os.Remove(w.file.Name()); err != nil {
		return err
	}
	body, err := download(w.fileAt)
	if err != nil {
		return err
	}
	defer body.Close()
	if _, err := io.CopyN(w.file, body, size); err != nil {
		return fmt.Errorf("download the WAL from %s to %s: %w", w.fileAt, w.To, err)
	}
	return w.file.Truncate(size + walPageSize) // it is read in whole pages
}

// createWALTemp creates a file in pg_wal. PostgreSQL deletes files of that name after a crash, and
// the next call replaces it.
func (d *Dir) createWALTemp() (*os.File, error) {
	path := filepath.Join(d.Under("pg_wal"), "xlogtemp.tanist")
	// A leftover may be a second name of a segment, and must not be truncated.
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	return os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_EXCL, d.FileMode())
}

// verify checks that the download begins with the standby's own last page, and that valid records
// lead from ownEnd exactly to its end.
func (w *FetchedWAL) verify(own *walReader, ownEnd postgres.LSN) error {
	fetched := &walReader{timeline: w.Timeline, segmentSize: w.SegmentSize, excerpt: w.file, excerptAt: w.fileAt}
	if err := errors.Join(own.load(w.fileAt), fetched.load(w.fileAt)); err != nil {
		return fmt.Errorf("read the WAL page at %s: %w", w.fileAt, err)
	}
	if shared := w.From - w.fileAt; !bytes.Equal(own.page[:shared], fetched.page[:shared]) {
		return fmt.Errorf("the downloaded WAL differs from this standby's in the page at %s", w.fileAt)
	}
	switch end, err := fetched.endOfRecords(ownEnd); {
	case err != nil:
		return fmt.Errorf("read the downloaded WAL: %w", err)
	case end != w.To:
		return fmt.Errorf("the downloaded WAL is valid up to %s, and should end at %s", end, w.To)
	}
	return nil
}

// CreateSegments creates the missing segments of the range, filled with zeros.
func (w *FetchedWAL) CreateSegments() error {
	return w.eachSegment(func(p segmentPart) error {
		path := filepath.Join(w.dir.Under("pg_wal"), p.name)
		if exists, err := disk.Lookup(path); exists || err != nil {
			return err
		}
		if p.offset != 0 {
			return fs.ErrNotExist
		}
		f, err := w.dir.createWALTemp()
		if err != nil {
			return err
		}
		if err = allocate(f, int64(w.SegmentSize)); err == nil {
			// Unlike a rename, this replaces no file that PostgreSQL has created meanwhile.
			if err = os.Link(f.Name(), path); errors.Is(err, fs.ErrExist) {
				err = nil
			}
		}
		return errors.Join(err, f.Close(), os.Remove(f.Name()), disk.SyncFolder(filepath.Dir(path)))
	})
}

// allocate gives an empty file its size, with the disk space if the file system can reserve it.
func allocate(f *os.File, size int64) error {
	err := unix.Fallocate(int(f.Fd()), 0, 0, size)
	if errors.Is(err, errors.ErrUnsupported) {
		err = f.Truncate(size)
	}
	if err != nil {
		return err
	}
	return f.Sync()
}

// walWriteSize is the size of one synchronous write.
const walWriteSize = 4 << 20

// Install writes the range into its segments, and gives the completed ones the archive status that
// a WAL receiver would: ".done", or ".ready" with archive_mode = always.
//
// It writes in place, because a WAL receiver may have opened a segment meanwhile. That writes the
// same bytes. The writes are synchronous, as PostgreSQL replays what it finds, and the agent may be
// killed before a later flush.
func (w *FetchedWAL) Install(status string) error {
	buffer := make([]byte, min(walWriteSize, w.To-w.From))
	return w.eachSegment(func(p segmentPart) error {
		f, err := os.OpenFile(filepath.Join(w.dir.Under("pg_wal"), p.name), os.O_WRONLY|unix.O_DSYNC, 0)
		if err != nil {
			return err
		}
		part := io.NewSectionReader(w.file, int64(p.at-w.fileAt), p.size)
		_, err = io.CopyBuffer(io.NewOffsetWriter(f, p.offset), part, buffer)
		if err := errors.Join(err, f.Close()); err != nil {
			return err
		}
		mark := filepath.Join(w.dir.Under("pg_wal"), "archive_status", p.name)
		if p.offset+p.size < int64(w.SegmentSize) || disk.MayExist(mark+".ready") || disk.MayExist(mark+".done") {
			return nil
		}
		return os.WriteFile(mark+status, nil, w.dir.FileMode())
	})
}

// Close deletes the download.
func (w *FetchedWAL) Close() {
	if w.file != nil {
		_ = w.file.Close() // its contents are not needed any more
	}
}
