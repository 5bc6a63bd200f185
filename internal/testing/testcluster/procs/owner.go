//go:build linux

package procs

import (
	"errors"
	"io/fs"
	"os"
	"runtime"
	"syscall"
)

// asOwner reads a file of /proc/PID, if necessary as the user of that process. Root in a container
// lacks CAP_SYS_PTRACE, and could otherwise not recognize the servers that it started as postgres.
func asOwner[T string | []byte](read func(string) (T, error), path string) (T, error) {
	value, err := read(path)
	var owner syscall.Stat_t
	if !errors.Is(err, fs.ErrPermission) || os.Geteuid() != 0 || syscall.Lstat(path, &owner) != nil || owner.Uid == 0 {
		return value, err
	}
	runtime.LockOSThread() // the IDs for file access belong to a thread
	defer runtime.UnlockOSThread()
	setFileIDs(int(owner.Uid), int(owner.Gid))
	defer setFileIDs(0, os.Getegid())
	return read(path)
}

// setFileIDs ignores the results, because the kernel reports no failure of these calls.
func setFileIDs(uid, gid int) {
	_ = syscall.Setfsgid(gid)
	_ = syscall.Setfsuid(uid)
}
