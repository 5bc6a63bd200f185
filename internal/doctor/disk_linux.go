package doctor

import (
	"errors"
	"io/fs"
	"strconv"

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
