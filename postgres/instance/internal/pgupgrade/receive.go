package pgupgrade

import (
	"bufio"
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/upgrade"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/instance/internal/layout"
)

// IsAt fails unless the stopped standby has replayed exactly up to that shutdown checkpoint. Its
// files then have the same contents as the leader's.
func (u *Upgrader) IsAt(ctx context.Context, checkpoint postgres.LSN) error {
	c, err := u.stoppedControl(ctx)
	switch {
	case err != nil:
		return err
	case c.State != postgres.ControlShutDownInRecovery:
		return fmt.Errorf("the standby was not shut down cleanly: it is %s", c.State)
	case c.Checkpoint != checkpoint:
		return fmt.Errorf("the standby's last checkpoint is at %s, and the leader's at %s", c.Checkpoint, checkpoint)
	case c.CheckpointEnd == 0 || c.MinRecoveryEnd > c.CheckpointEnd || c.BackupStart != 0:
		return fmt.Errorf("the standby's replay has not ended with the leader's checkpoint at %s, but at %s",
			checkpoint, c.MinRecoveryEnd)
	}
	return nil
}

// Receive builds a stopped standby's new directory from what Send has written, and disables the old
// one. If it fails, it reverts. If it has succeeded before, it returns that result.
func (u *Upgrader) Receive(ctx context.Context, id string, from io.Reader) (upgrade.Local, error) {
	u.changing.Lock()
	defer u.changing.Unlock()
	if done, err := u.builtBefore(id); err != nil || done.Stage == upgrade.Built {
		return done, err
	}
	if err := u.startOver(ctx); err != nil {
		return upgrade.Local{}, err
	}
	r, err := u.receive(ctx, id, &countingReader{Reader: from})
	if err != nil {
		return upgrade.Local{}, u.revertAfter(ctx, fmt.Errorf("build the new data directory: %w", err))
	}
	return r.Local, nil
}

type countingReader struct {
	io.Reader
	count int64
}

func (c *countingReader) Read(p []byte) (int, error) {
	n, err := c.Reader.Read(p)
	c.count += int64(n)
	return n, err
}

func (u *Upgrader) receive(ctx context.Context, id string, from *countingReader) (r record, err error) {
	unpacked, err := gzip.NewReader(from)
	if err != nil {
		return r, err
	}
	began := time.Now()
	b := builder{workspace: u.workspace(), in: bufio.NewReaderSize(unpacked, 64<<10), mode: u.Data.FileMode()}
	if err := readLine(b.in, &r); err != nil {
		return r, err
	}
	if err := u.checkSource(ctx, id, r); err != nil {
		return r, err
	}
	r.Folders = nil // only the leader sends
	building := record{Local: upgrade.Local{ID: id, From: r.From, To: r.To, Checkpoint: r.Checkpoint}}
	b.major = r.To
	if err := cmp.Or(b.claimTablespaces(r.To), b.enter(upgrade.Building, &building)); err != nil {
		return r, err
	}
	control, err := b.build(ctx)
	if err != nil {
		return r, err
	}
	if hash := sha256.Sum256(control); !bytes.Equal(hash[:], r.Control) {
		return r, errors.New("the leader has started the new version already")
	}
	if err := b.finish(control); err != nil {
		return r, err
	}
	r.Took, r.Bytes = time.Since(began), from.count
	return r, b.enter(upgrade.Built, &r)
}

// checkSource fails unless the member's files can stand in for the leader's.
func (u *Upgrader) checkSource(ctx context.Context, id string, leader record) error {
	j, err := u.newJob(upgrade.Request{ID: id, Major: leader.To}, nil)
	if err != nil {
		return err
	}
	control, err := u.Data.ReadControl(ctx)
	switch {
	case err != nil:
		return err
	case leader.ID != id:
		return fmt.Errorf("the leader has sent the files of another upgrade, %s", leader.ID)
	case leader.OldSystemID != control.SystemID || leader.From != j.from:
		return fmt.Errorf("the leader has upgraded the system %s, and this is %s", leader.OldSystemID, control.SystemID)
	case leader.Checksums && !control.Checksums:
		return errors.New("the leader has data checksums, and this member has none")
	}
	return cmp.Or(u.IsAt(ctx, leader.Checkpoint), j.checkLayout(), j.findPrograms())
}

// readLine fails for a line that is longer than the reader's buffer.
func readLine[T record | entry](in *bufio.Reader, into *T) error {
	line, err := in.ReadSlice('\n')
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	if err != nil {
		return fmt.Errorf("read from the leader: %w", err)
	}
	return json.Unmarshal(line, into)
}

// builder fills a standby's new directory. While the stream is read, its only symbolic links are
// those of tablespaces, and no existing file is opened. So nothing is written outside of it and the
// new version's subdirectories there, or through a hard link.
type builder struct {
	workspace
	in    *bufio.Reader
	mode  fs.FileMode // of files
	major int         // the new version
}

// build reads the stream to its end, and returns the content of pg_control.
func (b builder) build(ctx context.Context) ([]byte, error) {
	if err := b.makeFolder(""); err != nil {
		return nil, err
	}
	for ctx.Err() == nil {
		var e entry
		if err := readLine(b.in, &e); err != nil {
			return nil, err
		}
		if e.Path == controlFile {
			return io.ReadAll(io.LimitReader(b.in, 64<<10)) // at its end, gzip compares its checksum
		}
		if err := b.add(e); err != nil {
			return nil, err
		}
	}
	return nil, context.Cause(ctx)
}

func (b builder) add(e entry) error {
	switch {
	case !filepath.IsLocal(e.Path) || filepath.Clean(e.Path) != e.Path:
	case e.Kind == tablespaceEntry && filepath.Dir(e.Path) == layout.Tablespaces:
		location, err := os.Readlink(filepath.Join(b.own, e.Path))
		if err != nil {
			return fmt.Errorf("the leader has a tablespace that this member lacks: %w", err)
		}
		return os.Symlink(location, b.file(newFolder, e.Path))
	case b.leavesNewParts(e.Path):
	case e.Kind == folderEntry:
		return b.makeFolder(e.Path)
	case e.Kind == relationEntry && isFirstFile(e.Path) && isFirstFile(e.From):
		return b.linkRelation(e)
	case e.Kind == fileEntry && e.Zeros >= 0 && e.Zeros <= e.Size &&
		(strings.Contains(e.Path, "/") || e.Path == "PG_VERSION"):
		// If the stream ends in the content, the next line is missing too.
		path := b.file(newFolder, e.Path)
		if err := createFile(path, io.LimitReader(b.in, e.Size-e.Zeros), b.mode); err != nil || e.Zeros == 0 {
			return err
		}
		return os.Truncate(path, e.Size)
	}
	return fmt.Errorf("the leader has sent an invalid entry: %+v", e)
}

// leavesNewParts reports whether a path leads into a tablespace, but not into the subdirectory of
// the new version.
func (b builder) leavesNewParts(path string) bool {
	rest, isInTablespace := strings.CutPrefix(path, layout.Tablespaces+"/")
	_, rest, _ = strings.Cut(rest, "/")
	return isInTablespace && !strings.HasPrefix(rest, fmt.Sprintf("PG_%d_", b.major))
}

// makeFolder sets the mode explicitly, since that of the data directory decides about group access.
func (b builder) makeFolder(name string) error {
	path := b.file(newFolder, name)
	return cmp.Or(os.Mkdir(path, 0o700), os.Chmod(path, b.mode|b.mode>>2&0o110))
}

func (b builder) linkRelation(e entry) error {
	for _, fork := range []string{"", "_fsm", "_vm"} {
		from, to := filepath.Join(b.own, e.From)+fork, b.file(newFolder, e.Path)+fork
		sizes, err := segmentSizes(from)
		if err != nil {
			return err
		}
		if fork == "" && (len(sizes) == 0 || sum(sizes) < e.Size) {
			return fmt.Errorf("%s is missing, or shorter than on the leader", from)
		}
		for n := range sizes {
			if err := os.Link(segment(from, n), segment(to, n)); err != nil {
				return err
			}
		}
	}
	return nil
}

// finish makes the new directory a durable standby. It disables the old one before the new one gets
// its pg_control.
func (b builder) finish(control []byte) error {
	data := b.file(newFolder)
	if err := cmp.Or(b.carry(data, linkFile), b.placeWAL()); err != nil {
		return err
	}
	if err := cmp.Or(os.WriteFile(data+"/standby.signal", nil, b.mode), flushNew(data)); err != nil {
		return err
	}
	if err := os.Rename(filepath.Join(b.own, controlFile), filepath.Join(b.own, disabledControlFile)); err != nil {
		return err
	}
	if err := disk.SyncFolder(filepath.Join(b.own, "global")); err != nil {
		return err
	}
	return disk.Write(filepath.Join(data, controlFile), control, b.mode)
}
