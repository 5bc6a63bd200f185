package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// replacedFile holds the mark of replaced data. It is in the data directory, so that it goes where
// the data go. pg_rewind removes it, which is right: its result is consistent only with all WAL
// that the leader had.
const replacedFile = "tanist.replaced"

// forkedMark is the content of the mark on forked data. Any other mark holds a position.
const forkedMark = "forked\n"

// ReadReplaced returns the mark, or nil if there is none. One that cannot be parsed has no end.
func (d *Dir) ReadReplaced() (*postgres.Replaced, error) {
	raw, err := os.ReadFile(filepath.Join(d.Path, replacedFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	if string(raw) == forkedMark {
		return &postgres.Replaced{Forked: true}, nil
	}
	var until postgres.Position
	var lsn string
	if _, err = fmt.Sscanf(string(raw), "%d %s\n", &until.Timeline, &lsn); err == nil {
		until.LSN, err = postgres.ParseLSN(lsn)
	}
	if err != nil {
		until = postgres.Position{}
	}
	return &postgres.Replaced{Until: until}, nil
}

// MarkReplaced writes the mark durably, or removes it if m is nil.
func (d *Dir) MarkReplaced(m *postgres.Replaced) error {
	if m == nil {
		return d.Remove(replacedFile)
	}
	content := fmt.Appendf(nil, "%d %s\n", m.Until.Timeline, m.Until.LSN)
	if m.Forked {
		content = []byte(forkedMark)
	}
	return disk.Write(filepath.Join(d.Path, replacedFile), content, d.FileMode())
}

// MarkIfRestored marks a backup that was restored after the last observation. The start removes
// what shows that it is one.
func (d *Dir) MarkIfRestored() error {
	if m, err := d.ReadReplaced(); m != nil || err != nil || !d.IsRestored() {
		return err
	}
	return d.MarkReplaced(&postgres.Replaced{})
}
