package disk

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"golang.org/x/sys/unix"
)

// Write replaces a file so that a crash leaves the old content or the new: temporary file, fsync,
// rename, fsync of the folder. If mode gives the group access, the file keeps its group.
func Write(path string, content []byte, mode fs.FileMode) error {
	f, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".tmp*")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name()) // fails after the rename, as it should
	_, err = f.Write(content)
	if old := (unix.Stat_t{}); mode&0o070 != 0 && unix.Stat(path, &old) == nil {
		_ = f.Chown(-1, int(old.Gid)) // allowed only if our user is in that group
	}
	if err == nil {
		err = f.Chmod(mode)
	}
	if err == nil {
		err = f.Sync()
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	if err := os.Rename(f.Name(), path); err != nil {
		return err
	}
	return SyncFolder(filepath.Dir(path))
}

// WriteIfChanged is Write, but leaves an equal file alone. It reports whether it wrote.
func WriteIfChanged(path string, content []byte, mode fs.FileMode) (bool, error) {
	old, err := os.ReadFile(path)
	if err == nil && bytes.Equal(old, content) {
		return false, nil
	}
	return true, Write(path, content, mode)
}

// IsFull reports whether a write has failed for lack of space.
func IsFull(err error) bool { return errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT) }

// Overwrite changes a text file in place, which needs no free space while it fits into its blocks.
// Unlike Write, it is not atomic if the power fails.
func Overwrite(path string, text []byte) (err error) {
	f, err := os.OpenFile(path, os.O_WRONLY|unix.O_NOFOLLOW, 0)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	// Growing comes first, so that its failure changes nothing. Blank lines are valid meanwhile.
	blanks := func(n int64) []byte { return bytes.Repeat([]byte("\n"), int(max(n, 0))) }
	size := int64(len(text))
	if _, err := f.WriteAt(blanks(size-info.Size()), info.Size()); err != nil {
		return errors.Join(err, f.Truncate(info.Size()))
	}
	if _, err := f.WriteAt(slices.Concat(text, blanks(info.Size()-size)), 0); err != nil {
		return err
	}
	return errors.Join(f.Truncate(size), f.Sync())
}

// Together runs writes whose order does not matter side by side, so that they share their waits
// for the disk.
func Together(writes ...func() error) error {
	errs := make([]error, len(writes))
	var all sync.WaitGroup
	for n, write := range writes {
		all.Go(func() { errs[n] = write() })
	}
	all.Wait()
	return errors.Join(errs...)
}

// SyncFolder makes the names in a folder durable.
func SyncFolder(path string) error {
	d, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

// Copy copies a small file atomically. A missing source is no error and changes nothing.
func Copy(from, to string, mode fs.FileMode) error {
	content, err := os.ReadFile(from)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	_, err = WriteIfChanged(to, content, mode)
	return err
}

// Lookup reports whether there is something of that name, even a dangling link. It fails if that is
// unknown, as after an I/O error.
func Lookup(path string) (exists bool, err error) {
	if _, err = os.Lstat(path); errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ENOTDIR) {
		return false, nil
	}
	return err == nil, err
}

// MayExist is false only if Lookup proves that there is nothing.
func MayExist(path string) bool {
	exists, err := Lookup(path)
	return exists || err != nil
}

// SurelyExists is true only if there is proof. False proves nothing, so a caller that would
// overwrite, delete or permit something then needs Lookup or MayExist.
func SurelyExists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// Under is path as seen from dir.
func Under(dir, path string) string {
	if filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(dir, path)
}

// MakeFolder creates a private folder and its missing parents, durably.
func MakeFolder(path string) error {
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	parent := filepath.Dir(path)
	if err := MakeFolder(parent); err != nil {
		return err
	}
	if err := os.MkdirAll(path, 0o700); err != nil {
		return err
	}
	return SyncFolder(parent)
}
