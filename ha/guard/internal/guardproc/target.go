package guardproc

import (
	"bytes"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// target is the guarded postmaster, with what identifies its processes after it has died.
type target struct {
	pid          int
	start        uint64
	pidfd        int // -1: this kernel has none
	sharedMemory SharedMemory

	exe, dir       linkText // as last read while it lived
	mountNamespace linkText // its mount namespace; in another, the same path may be another cluster's
	shimExe        linkText // its executable when it was attached, which is the start shim
	isStarting     bool     // it was attached, and orders do not name its pid yet
	lastAlive      time.Duration
	diedBefore     time.Duration // 0 while it is alive
}

// linkText is the text of a symbolic link of /proc.
type linkText struct {
	n    int
	text [4096]byte
}

func (l *linkText) bytes() []byte { return l.text[:l.n] }

var deletedSuffix = []byte(" (deleted)")

// isSamePath reports whether two links name the same file, even if a package upgrade has deleted it
// since one of them was read.
func isSamePath(a, b []byte) bool {
	return bytes.Equal(bytes.TrimSuffix(a, deletedSuffix), bytes.TrimSuffix(b, deletedSuffix))
}

// openTarget fills t with the process that r names. If that cannot be guarded, it returns the
// reason and leaves t unchanged.
func (p *procReader) openTarget(t *target, r *Request, self int) Result {
	s, errno := p.stat(r.PID)
	switch {
	case errno != 0 && unix.Kill(r.PID, 0) != unix.ESRCH: // it exists, but /proc hides it
		return ResultUnreadable
	case errno != 0 || s.start != r.Start || s.isZombie():
		return ResultGone
	}
	uid, depth, errno := p.owner(r.PID)
	_, own, ownErrno := p.owner(self)
	switch {
	case errno != 0 || ownErrno != 0:
		return ResultUnreadable
	case depth != own:
		return ResultNamespace
	case uid != unix.Geteuid():
		return ResultOtherUser
	}
	fd, errno := openPidfd(r.PID)
	if errno != 0 && errno != unix.ENOSYS && errno != unix.EPERM {
		return ResultGone
	}
	if errno != 0 {
		fd = -1
	}
	if result := p.checkAccess(r, fd); result != ResultOK {
		closePidfd(fd)
		return result
	}
	if t.pid != 0 {
		closePidfd(t.pidfd)
	}
	t.pid, t.start, t.pidfd, t.sharedMemory = r.PID, r.Start, fd, r.SharedMemory
	t.exe.n, t.dir.n, t.mountNamespace.n, t.shimExe.n, t.diedBefore = 0, 0, 0, 0, 0
	t.isStarting, t.lastAlive = r.Kind == KindAttach, now()
	p.refresh(t)
	if t.isStarting {
		t.shimExe.n = copy(t.shimExe.text[:], t.exe.bytes())
	}
	return ResultOK
}

// checkAccess tries what firing will need: reading the links of the process, and signalling it. It
// uses the pidfd fd if there is one, and checks the start time again.
func (p *procReader) checkAccess(r *Request, fd int) Result {
	var b [1]byte
	for _, file := range [...]string{"exe", "cwd"} {
		if _, errno := p.readLink(r.PID, file, b[:]); errno == unix.EACCES || errno == unix.EPERM {
			return ResultUnreadable
		}
	}
	var errno syscall.Errno
	if fd >= 0 {
		errno = signalPidfd(fd, 0)
	} else if err := unix.Kill(r.PID, 0); err != nil {
		errno, _ = err.(syscall.Errno)
	}
	if errno == unix.EPERM {
		return ResultPermission
	}
	if s, lost := p.stat(r.PID); errno != 0 || lost != 0 || s.start != r.Start { // pid reused
		return ResultGone
	}
	return ResultOK
}

// refresh reads the links that identify the processes of t. A package upgrade changes them, and so
// does the exec of a start shim.
func (p *procReader) refresh(t *target) {
	var fresh [2]int
	for i, l := range [...]*linkText{&t.exe, &t.dir} {
		n, errno := p.readLink(t.pid, [...]string{"exe", "cwd"}[i], p.text[:])
		if errno != 0 || n == len(p.text) {
			return // it is dying or dead, so keep the previous values
		}
		fresh[i] = copy(l.text[:], p.text[:n])
	}
	n, errno := p.readLink(t.pid, "ns/mnt", t.mountNamespace.text[:])
	if errno != 0 {
		n = 0 // not visible, so only the paths are compared
	}
	if s, errno := p.stat(t.pid); errno == 0 && s.start == t.start {
		t.exe.n, t.dir.n, t.mountNamespace.n = fresh[0], fresh[1], n
	}
}

// hasExecuted reports whether the attached shim has executed another program since.
func (t *target) hasExecuted() bool {
	return t.shimExe.n == 0 || !isSamePath(t.exe.bytes(), t.shimExe.bytes())
}

// isAlive reports whether the postmaster runs; a zombie does not.
func (p *procReader) isAlive(t *target) bool {
	if t.pidfd >= 0 {
		fds := [1]unix.PollFd{{Fd: int32(t.pidfd), Events: unix.POLLIN}}
		n, err := unix.Poll(fds[:], 0)
		return err != nil || n == 0
	}
	s, errno := p.stat(t.pid)
	return errno == 0 && s.start == t.start && !s.isZombie()
}

// signal sends sig to the postmaster and to no other process. Without a pidfd it is stopped first:
// then its pid cannot be reused between the check of its start time and the signal.
func (p *procReader) signal(t *target, sig unix.Signal) {
	if t.pidfd >= 0 {
		_ = signalPidfd(t.pidfd, p.effectiveSignal(sig))
		return
	}
	if s, errno := p.stat(t.pid); errno != 0 || s.start != t.start {
		return
	}
	if unix.Kill(t.pid, p.effectiveSignal(unix.SIGSTOP)) != nil {
		return
	}
	s, errno := p.stat(t.pid)
	if errno == 0 && s.start == t.start {
		_ = unix.Kill(t.pid, p.effectiveSignal(sig))
	}
	if sig != unix.SIGSTOP && sig != unix.SIGKILL {
		_ = unix.Kill(t.pid, p.effectiveSignal(unix.SIGCONT))
	}
}

// effectiveSignal returns sig, or 0 in the dry run.
func (p *procReader) effectiveSignal(sig unix.Signal) unix.Signal {
	if p.isDryRun {
		return 0
	}
	return sig
}

func openPidfd(pid int) (int, syscall.Errno) {
	fd, _, errno := syscall.Syscall(unix.SYS_PIDFD_OPEN, uintptr(pid), 0, 0)
	return int(fd), errno
}

func signalPidfd(fd int, sig unix.Signal) syscall.Errno {
	_, _, errno := syscall.Syscall6(unix.SYS_PIDFD_SEND_SIGNAL, uintptr(fd), uintptr(sig), 0, 0, 0, 0)
	return errno
}

func closePidfd(fd int) {
	if fd >= 0 {
		closeFile(fd)
	}
}

// attachCount is the number of processes that hold the shared memory; 0 if it is gone, or was given
// to another server.
func (m SharedMemory) attachCount() int {
	if !m.Known {
		return 0
	}
	var d unix.SysvShmDesc
	_, _, errno := syscall.Syscall(unix.SYS_SHMCTL, uintptr(m.ID), unix.IPC_STAT, uintptr(unsafe.Pointer(&d)))
	if errno != 0 || d.Perm.Key != m.Key {
		return 0
	}
	return int(d.Nattch)
}
