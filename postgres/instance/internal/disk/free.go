package disk

import (
	"slices"

	"golang.org/x/sys/unix"
)

// Free returns how many bytes an ordinary user may still write on the file system of path, or nil
// if that is unknown.
func Free(path string) *int64 {
	var s unix.Statfs_t
	if unix.Statfs(path, &s) != nil || s.Blocks == 0 {
		return nil
	}
	free := int64(s.Bavail) * int64(s.Bsize)
	return &free
}

// compressing are file systems on which more may fit than is free: ZFS, Btrfs, bcachefs, F2FS.
var compressing = []int64{0x2fc12fc1, unix.BTRFS_SUPER_MAGIC, 0xca451a4e, unix.F2FS_SUPER_MAGIC}

// Compresses reports whether the file system of path may compress what is written.
func Compresses(path string) bool {
	var s unix.Statfs_t
	return unix.Statfs(path, &s) == nil && slices.Contains(compressing, int64(s.Type))
}
