package disk

import (
	"path/filepath"

	"golang.org/x/sys/unix"
)

// IsMountPoint also recognizes a bind mount, since Linux 5.8.
func IsMountPoint(path string) bool {
	var own, parent unix.Statx_t
	if unix.Statx(unix.AT_FDCWD, path, 0, 0, &own) != nil ||
		unix.Statx(unix.AT_FDCWD, filepath.Dir(path), 0, 0, &parent) != nil {
		return false
	}
	return own.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0 ||
		own.Dev_major != parent.Dev_major || own.Dev_minor != parent.Dev_minor
}

// SameDevice reports whether two paths exist on one file system.
func SameDevice(a, b string) bool {
	var x, y unix.Stat_t
	return unix.Stat(a, &x) == nil && unix.Stat(b, &y) == nil && x.Dev == y.Dev
}
