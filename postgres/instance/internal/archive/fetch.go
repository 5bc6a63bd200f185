package archive

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/program"
)

// fetchTimeout is how long restore_command may take to answer a question of the agent.
const fetchTimeout = time.Minute

var errNoRestoreCommand = errors.New("there is no restore_command")

// fetch asks the archive for a file, and gives it to use, unless that is nil. As for PostgreSQL, a
// command that fails means a missing file, but the archive may be down. An error means that the
// archive cannot be asked.
func (a *Archiver) fetch(ctx context.Context, name string, use func(*os.File)) (found bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	line, err := a.Conf.RestoreCommand(ctx)
	if err != nil {
		return false, err
	}
	if line == "" {
		return false, errNoRestoreCommand
	}
	a.fetching.Lock()
	defer a.fetching.Unlock()
	folder := a.Data.Beside(".fetched") // a whole folder, as tools put more files next to %p
	if err := errors.Join(os.RemoveAll(folder), os.Mkdir(folder, 0o700)); err != nil {
		return false, err
	}
	defer os.RemoveAll(folder)
	path, err := a.relativePath(folder)
	if err != nil {
		return false, err
	}
	if err := a.restore(line, name, path+"/RECOVERYXLOG").Run(ctx); ctx.Err() != nil {
		return false, fmt.Errorf("restore_command: %w", context.Cause(ctx))
	} else if err != nil {
		a.Log.Debug("the archive does not return a file", "file", name, "error", err)
		return false, nil
	}
	f, err := os.Open(filepath.Join(folder, "RECOVERYXLOG"))
	if err != nil {
		return false, fmt.Errorf("restore_command has succeeded without a file: %w", err)
	}
	defer f.Close()
	if use != nil {
		use(f)
	}
	return true, nil
}

// restore prepares the restore_command line for one file.
func (a *Archiver) restore(line, name, path string) program.Command {
	keepAll := strings.Repeat("0", len("000000010000000000000001"))
	return a.shell(strings.NewReplacer("%%", "%", "%p", path, "%f", name, "%r", keepAll).Replace(line), besideServer)
}

// hasCopy reports whether the archive returns a file with the name and content of path.
func (a *Archiver) hasCopy(ctx context.Context, path string) (same bool) {
	ours, err := os.Open(path)
	if err != nil {
		return false
	}
	defer ours.Close()
	_, _ = a.fetch(ctx, filepath.Base(path), func(theirs *os.File) { // the caller has the better error
		l, err := compare(filepath.Base(path), theirs, ours)
		same = err == nil && l == identical
	})
	return same
}

// likeness is how a file of the archive relates to ours.
type likeness int

const (
	absent    likeness = iota
	identical          // it has the same content
	truncated          // it is the beginning of ours, perhaps filled up with zeros
	different
)

// compare ignores the padding after a WAL switch, which no recovery reads. A primary writes zeros
// there, but a standby may have the old content of a recycled segment: a cascading standby sends
// the padding as soon as it has replayed the switch, even if it has not received the zeros yet.
func compare(name string, theirs *os.File, ours io.Reader) (likeness, error) {
	if used := datadir.PaddingOffset(theirs, name); used > 0 {
		return compareBytes(io.LimitReader(theirs, used), io.LimitReader(ours, used))
	}
	return compareBytes(theirs, ours)
}

func compareBytes(theirs, ours io.Reader) (likeness, error) {
	result := identical
	for {
		t, err := io.ReadAll(io.LimitReader(theirs, 1<<20))
		if err != nil {
			return different, err
		}
		o, err := io.ReadAll(io.LimitReader(ours, 1<<20))
		if err != nil || len(t)+len(o) == 0 {
			return result, err
		}
		switch content := bytes.TrimRight(t, "\x00"); {
		case result == truncated && len(content) > 0, len(t) > len(o), !bytes.HasPrefix(o, content):
			return different, nil
		case !bytes.Equal(t, o):
			result = truncated
		}
	}
}
