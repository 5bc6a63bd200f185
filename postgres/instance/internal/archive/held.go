package archive

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/tanist-ha/tanist/postgres"
)

// maxHeld is how many segments a promotion keeps open.
const maxHeld = 256

// heldFiles are open segments by name. One that PostgreSQL removes stays readable. One that it
// recycles stays so until the new WAL reaches it.
type heldFiles map[string]*os.File

func isSegment(name string) bool { return len(name) == len("000000010000000000000001") }

// holdSegments opens the newest segments that are marked as archived. Those that it cannot open are
// read by name later.
func (a *Archiver) holdSegments() heldFiles {
	held, names := heldFiles{}, a.markedAsArchived()
	for i := len(names) - 1; i >= 0 && len(held) < maxHeld; i-- {
		if !isSegment(names[i]) {
			continue
		}
		if f, err := os.Open(filepath.Join(a.walFolder(), names[i])); err == nil {
			held[names[i]] = f
		}
	}
	return held
}

func (h heldFiles) close() {
	for name, f := range h {
		_ = f.Close() // it was only read
		delete(h, name)
	}
}

// read gives use the content of a file of folder, or what was held under its name. It fails if a
// segment was reused meanwhile.
func (h heldFiles) read(folder, name string, segmentSize int, use func(io.Reader) error) error {
	f := h[name]
	if f == nil {
		var err error
		if f, err = os.Open(filepath.Join(folder, name)); err != nil {
			return err
		}
		defer f.Close()
	}
	if err := use(io.NewSectionReader(f, 0, int64(segmentSize))); err != nil || !isSegment(name) {
		return err
	}
	if info, err := f.Stat(); err != nil || info.Size() != int64(segmentSize) {
		return errors.Join(err, fmt.Errorf("%s is not a whole segment", name))
	}
	// New WAL overwrites the address of the first page first (PostgreSQL source, xlog_internal.h).
	var address [8]byte
	if _, err := f.ReadAt(address[:], 8); err != nil {
		return fmt.Errorf("read %s: %w", name, err)
	}
	_, start, err := postgres.ParseWALFileName(name, segmentSize)
	if err == nil && postgres.LSN(binary.NativeEndian.Uint64(address[:])) != start {
		err = fmt.Errorf("PostgreSQL has reused %s", name)
	}
	return err
}
