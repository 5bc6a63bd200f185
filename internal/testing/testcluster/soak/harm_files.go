//go:build linux

package soak

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"golang.org/x/sys/unix"
)

// fileWatch finds files that were renamed, and files of the operator that were changed.
type fileWatch struct {
	roots []string
	names map[fileIdentity]string
	kept  map[string][]byte // the contents of the operator's files
}

// fileIdentity has the time of birth, because a new file may get the inode of a deleted one.
type fileIdentity struct {
	root  string // the number of a device may change at a boot
	inode uint64
	born  unix.StatxTimestamp
}

// note records the files of a member as they are now. It leaves out the volume of the WAL, whose
// segments PostgreSQL renames.
func (w *fileWatch) note(m *member) error {
	return errors.Join(w.noteTree(m.Machine.Disk.Dir), w.noteTree(filepath.Join(m.Dir, volumesDir, "tablespaces")))
}

func (w *fileWatch) noteTree(root string) error {
	if w.names == nil {
		w.names = map[fileIdentity]string{}
	}
	if !slices.Contains(w.roots, root) {
		w.roots = append(w.roots, root)
	}
	return eachFile(root, func(id fileIdentity, path string) { w.names[id] = path })
}

// keep says that a file is the operator's, and must stay as it is now.
func (w *fileWatch) keep(path string) (err error) {
	if w.kept == nil {
		w.kept = map[string][]byte{}
	}
	w.kept[path], err = os.ReadFile(path)
	return err
}

func (w *fileWatch) check() (harm error) {
	for _, root := range w.roots {
		err := eachFile(root, func(id fileIdentity, path string) {
			if former, isKnown := w.names[id]; isKnown && former != path {
				harm = errors.Join(harm, fmt.Errorf("%s was renamed to %s", former, path))
			}
		})
		harm = errors.Join(harm, err)
	}
	for path, want := range w.kept {
		if got, err := os.ReadFile(path); err != nil || !bytes.Equal(got, want) {
			harm = errors.Join(harm, fmt.Errorf("the operator's file %s was overwritten or removed", path), err)
		}
	}
	return harm
}

// scratchFiles are those that their writers rename: drafts, and the working files of etcd, of
// pgBackRest and of a test restore, which the schedule may start during any round.
var scratchFiles = regexp.MustCompile(`\.etcd$|/spool$|\.restoring$|\.tmp|/pg_internal\.init|/pg_stat_tmp$|/\.[^/]+$`)

// eachFile skips the files that vanish meanwhile.
func eachFile(root string, visit func(fileIdentity, string)) error {
	return filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		var stat unix.Statx_t
		if err == nil {
			err = unix.Statx(unix.AT_FDCWD, path, unix.AT_SYMLINK_NOFOLLOW, unix.STATX_INO|unix.STATX_BTIME, &stat)
		}
		switch isScratch := scratchFiles.MatchString(path[len(root):]); {
		case errors.Is(err, fs.ErrNotExist) && path != root:
		case err != nil:
			return fmt.Errorf("look at %s: %w", path, err)
		case stat.Mask&unix.STATX_BTIME == 0:
			return fmt.Errorf("the file system does not say when %s was created", path)
		case isScratch && entry.IsDir():
			return filepath.SkipDir
		case !isScratch && !entry.IsDir():
			visit(fileIdentity{root, stat.Ino, stat.Btime}, path)
		}
		return nil
	})
}
