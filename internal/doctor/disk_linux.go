package doctor

import (
	"errors"
	"fmt"
	"io/fs"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"
)

func diskOf(path string) (disk, error) {
	var file unix.Stat_t
	var system unix.Statfs_t
	if err := errors.Join(unix.Stat(path, &file), unix.Statfs(path, &system)); err != nil {
		return disk{}, err
	}
	if system.Blocks == 0 {
		return disk{}, errors.New("its file system reports no size")
	}
	block := uint64(system.Bsize)
	return disk{
		device: strconv.FormatUint(file.Dev, 10),
		// As df counts: blocks that are reserved for root are neither used nor free.
		size: (system.Blocks - system.Bfree + system.Bavail) * block,
		free: system.Bavail * block,
	}, nil
}

// isDenied reports whether this process lacks the right to read or to write a file.
func isDenied(path string) bool {
	return errors.Is(unix.Access(path, unix.R_OK|unix.W_OK), fs.ErrPermission)
}

// checkWritableDir says why this process cannot create a file in dir.
func checkWritableDir(dir string) error { return unix.Access(dir, unix.W_OK|unix.X_OK) }

// checkKeyAccess applies the server's rule for the owner and the mode of its private key.
func checkKeyAccess(file string) error {
	var st unix.Stat_t
	if err := unix.Stat(file, &st); err != nil {
		return fmt.Errorf("ssl_key_file cannot be read: stat %s: %w", file, err)
	}
	isOurs := int(st.Uid) == unix.Geteuid()
	switch {
	case !isOurs && st.Uid != 0:
		return fmt.Errorf("ssl_key_file %s belongs to another user (hint: chown it to the agent's user)", file)
	case isOurs && st.Mode&0o077 != 0, st.Mode&0o037 != 0:
		return fmt.Errorf("ssl_key_file %s has the mode %04o (hint: chmod 0600 it, or 0640 if root owns it)",
			file, st.Mode&0o777)
	}
	return nil
}

// unsharedSize is 0 for a file that has another hard link.
func unsharedSize(file fs.FileInfo) int64 {
	if s, ok := file.Sys().(*syscall.Stat_t); ok && s.Nlink > 1 {
		return 0
	}
	return file.Size()
}
