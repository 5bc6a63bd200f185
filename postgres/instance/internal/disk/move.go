package disk

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// Move renames a file or folder. To another file system it copies, and deletes the original once
// the copy is on disk.
func Move(from, to string) error {
	if err := os.Rename(from, to); !errors.Is(err, unix.EXDEV) {
		return err
	}
	if err := copyTree(from, to); err != nil {
		return err
	}
	if err := SyncFolder(filepath.Dir(to)); err != nil {
		return err
	}
	return os.RemoveAll(from)
}

func copyTree(from, to string) error {
	entries, err := os.ReadDir(from)
	if errors.Is(err, unix.ENOTDIR) {
		return CopyNew(from, to)
	}
	if err != nil {
		return err
	}
	if err := os.Mkdir(to, 0o700); err != nil {
		return err
	}
	for _, e := range entries {
		if err := copyTree(filepath.Join(from, e.Name()), filepath.Join(to, e.Name())); err != nil {
			return err
		}
	}
	return SyncFolder(to)
}

// CopyNew copies a file of any size to a name that does not exist yet, and flushes the copy.
func CopyNew(from, to string) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	return Create(to, in)
}

// Create writes a file that does not exist yet, and flushes it.
func Create(to string, in io.Reader) error {
	out, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	if err == nil {
		err = out.Sync()
	}
	return errors.Join(err, out.Close())
}

// Size adds up the files directly in a folder. What cannot be read counts as nothing.
func Size(folder string) (sum int64) {
	entries, _ := os.ReadDir(folder)
	for _, e := range entries {
		if i, err := e.Info(); err == nil {
			sum += i.Size()
		}
	}
	return sum
}

// Link makes path a symbolic link to target, in one durable step.
func Link(target, path string) error {
	temporary := path + ".tmp-link"
	if err := os.Remove(temporary); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := os.Symlink(target, temporary); err != nil {
		return err
	}
	if err := os.Rename(temporary, path); err != nil {
		return err
	}
	return SyncFolder(filepath.Dir(path))
}

// MakeWritable is MakeFolder, and checks that files can be created in the folder.
func MakeWritable(folder string) error {
	if err := MakeFolder(folder); err != nil {
		return err
	}
	if err := unix.Access(folder, unix.W_OK|unix.X_OK); err != nil {
		return fmt.Errorf("write to %s: %w", folder, err)
	}
	return nil
}

// CanRename reports whether files can be renamed from one folder to another. Two mounts of a file
// system have the same device, so the kernel is asked: it compares the mounts before it looks for
// the file.
func CanRename(from, to string) bool {
	var a, b unix.Stat_t
	if unix.Stat(from, &a) != nil || unix.Stat(to, &b) != nil || a.Dev != b.Dev {
		return false
	}
	const absent = "tanist.no-such-file"
	return errors.Is(unix.Rename(filepath.Join(from, absent), filepath.Join(to, absent)), unix.ENOENT)
}
