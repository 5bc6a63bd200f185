package pgupgrade

import (
	"bufio"
	"cmp"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/upgrade"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/instance/internal/layout"
)

// Send writes what a standby needs to build its new directory. It must end before the new directory
// is renamed. A standby rejects the stream if the new version was started meanwhile.
func (u *Upgrader) Send(ctx context.Context, id string, to io.Writer) error {
	w := u.workspace()
	r, err := w.read()
	if err != nil {
		return err
	}
	if r.Stage != upgrade.Built || r.ID != id || len(r.Folders) == 0 {
		return fmt.Errorf("this member has not run pg_upgrade for the upgrade %s", id)
	}
	s := sender{data: u.Data.At(w.file(newFolder))}
	if err := s.survey(ctx, w.own); err != nil {
		return fmt.Errorf("list the upgraded files: %w", err)
	}
	buffered := bufio.NewWriterSize(to, 64<<10)
	packed, _ := gzip.NewWriterLevel(buffered, gzip.BestSpeed) // the level is valid
	s.out = packed
	if err := s.sendAll(ctx, r); err != nil {
		return fmt.Errorf("send the upgraded files: %w", err)
	}
	return cmp.Or(packed.Close(), buffered.Flush())
}

type sender struct {
	data     *datadir.Dir // the new one
	out      io.Writer
	control  *postgres.Control
	oldPaths map[inode]string // of the first files of relations
}

// inode identifies a file. The number alone does not: tablespaces are on other file systems.
type inode struct{ device, number uint64 }

func inodeOf(path string) (inode, error) {
	var st unix.Stat_t
	if err := unix.Lstat(path, &st); err != nil {
		return inode{}, &fs.PathError{Op: "lstat", Path: path, Err: err}
	}
	return inode{uint64(st.Dev), st.Ino}, nil
}

// tablespaceParts lists the subdirectories that a data directory has in its tablespaces.
func tablespaceParts(dataDir string) ([]string, error) {
	parts, err := layout.Parts(dataDir)
	return slices.DeleteFunc(parts, func(part string) bool { return part == layout.WAL }), err
}

// survey reads what decides how each file is sent.
func (s *sender) survey(ctx context.Context, old string) (err error) {
	if err := s.data.FollowData(); err != nil {
		return err
	}
	if s.control, err = s.data.ReadControl(ctx); err != nil {
		return err
	}
	if s.control.CheckpointEnd == 0 {
		return errors.New("the shutdown checkpoint of the new cluster cannot be read")
	}
	s.oldPaths = map[inode]string{}
	parts, err := tablespaceParts(old)
	for _, folder := range append(parts, "base", "global") {
		err = cmp.Or(err, walk(old, folder, func(name string, _ fs.DirEntry, err error) error {
			if err != nil || !isFirstFile(name) {
				return err
			}
			file, err := inodeOf(filepath.Join(old, name))
			s.oldPaths[file] = name
			return err
		}))
	}
	return err
}

func (s *sender) sendAll(ctx context.Context, r record) error {
	parts, err := tablespaceParts(s.data.Path)
	if err = cmp.Or(err, json.NewEncoder(s.out).Encode(r)); err != nil {
		return err
	}
	for _, folder := range slices.Concat(r.Folders, parts) {
		err := walk(s.data.Path, folder, func(name string, e fs.DirEntry, err error) error {
			if err := cmp.Or(err, context.Cause(ctx)); err != nil {
				return err
			}
			return s.sendEntry(name, e)
		})
		if err != nil {
			return err
		}
	}
	if err := cmp.Or(s.sendWAL(), s.sendFile("PG_VERSION", math.MaxInt64)); err != nil {
		return err
	}
	return s.sendFile(controlFile, math.MaxInt64)
}

func (s *sender) sendEntry(name string, e fs.DirEntry) error {
	top, rest, _ := strings.Cut(name, "/")
	switch {
	case top == "pg_replslot" && rest != "", name == controlFile:
		return nil // slots are the leader's own
	case e.IsDir():
		return s.describe(entry{Kind: folderEntry, Path: name})
	case top == layout.Tablespaces && e.Type()&fs.ModeSymlink != 0:
		return s.describe(entry{Kind: tablespaceEntry, Path: name})
	case top == "pg_wal" || top == "pg_stat":
		return nil
	}
	m := relationFile.FindStringSubmatch(name)
	if m == nil {
		return s.sendFile(name, math.MaxInt64)
	}
	first := s.data.Under(m[1])
	if isUnlogged, err := disk.Lookup(first + "_init"); isUnlogged || err != nil {
		return err // a standby has only that fork of an unlogged relation
	}
	file, err := inodeOf(first)
	if err != nil {
		return err
	}
	from, isLinked := s.oldPaths[file]
	if !isLinked {
		return s.sendFile(name, math.MaxInt64)
	}
	if name != m[1] {
		return nil
	}
	size, err := loggedSize(first)
	return cmp.Or(err, s.describe(entry{Kind: relationEntry, Path: name, From: from, Size: size}))
}

// sendWAL sends the segment with the shutdown checkpoint, or both if that spans two.
func (s *sender) sendWAL() error {
	c, size := s.control, postgres.LSN(s.control.WALSegmentSize)
	for start := c.Checkpoint - c.Checkpoint%size; start < c.CheckpointEnd; start += size {
		name, err := postgres.WALFileName(c.Timeline, start, c.WALSegmentSize)
		if err != nil {
			return err
		}
		if err := s.sendFile("pg_wal/"+name, int64(c.CheckpointEnd-start)); err != nil {
			return err
		}
	}
	return nil
}

// sendFile sends a file. Only its first used bytes matter.
func (s *sender) sendFile(name string, used int64) error {
	f, err := os.Open(s.data.Under(name))
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	used = min(used, info.Size())
	if err := s.describe(entry{Kind: fileEntry, Path: name, Size: info.Size(), Zeros: info.Size() - used}); err != nil {
		return err
	}
	_, err = io.CopyN(s.out, f, used)
	return err
}

func (s *sender) describe(e entry) error { return json.NewEncoder(s.out).Encode(e) }

// loggedSize returns how much of a main fork each standby must have. A primary extends a relation
// without WAL, so that is up to its last page with an LSN. For a small relation it returns 0: a
// read from each would lengthen the downtime.
func loggedSize(first string) (int64, error) {
	const small, pageSize, mostPages = 16 << 20, 8192, 1024
	sizes, err := segmentSizes(first)
	if err != nil || sum(sizes) < small {
		return 0, err
	}
	for sizes[len(sizes)-1] == 0 { // VACUUM leaves empty segments
		sizes = sizes[:len(sizes)-1]
	}
	last := len(sizes) - 1
	f, err := os.Open(segment(first, last))
	if err != nil {
		return 0, err
	}
	defer f.Close()
	for end := sizes[last] - sizes[last]%pageSize; end > max(0, sizes[last]-mostPages*pageSize); end -= pageSize {
		var lsn [8]byte
		if _, err := f.ReadAt(lsn[:], end-pageSize); err != nil || lsn != [8]byte{} {
			return sum(sizes[:last]) + end, err
		}
	}
	return 0, nil
}
