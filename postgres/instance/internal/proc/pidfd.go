package proc

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// Handle refers to one process and no later one of the same pid, so that a signal never hits an
// unrelated process.
type Handle struct {
	PID   int
	Start uint64
	fd    *os.File // pidfd, watched by the runtime's poller; nil: the kernel has none
}

// Open opens the process that has this pid now. It fails if the process does not exist or is a
// zombie.
func Open(pid int) (*Handle, error) {
	h, err := OpenChild(pid)
	if err == nil && !h.Alive() {
		h.Close()
		return nil, fmt.Errorf("open process %d: %w", pid, unix.ESRCH)
	}
	return h, err
}

// OpenChild is Open for a child of ours, which may have ended already and waits to be reaped.
func OpenChild(pid int) (*Handle, error) {
	fd, err := unix.PidfdOpen(pid, unix.PIDFD_NONBLOCK)
	var file *os.File
	switch {
	case err == nil:
		file = os.NewFile(uintptr(fd), fmt.Sprintf("pidfd %d", pid))
	case errors.Is(err, unix.ESRCH):
		return nil, fmt.Errorf("open process %d: %w", pid, err)
	}
	p, err := Read(pid)
	if err != nil {
		if file != nil {
			_ = file.Close()
		}
		return nil, fmt.Errorf("open process %d: %w", pid, err)
	}
	return &Handle{PID: pid, Start: p.Start, fd: file}, nil
}

// Signal sends sig to this very process.
func (h *Handle) Signal(sig unix.Signal) error {
	if h.fd != nil {
		conn, err := h.fd.SyscallConn()
		if err != nil {
			return err
		}
		sent := error(nil)
		if conn.Control(func(fd uintptr) { sent = unix.PidfdSendSignal(int(fd), sig, nil, 0) }) != nil {
			return os.ErrClosed // Control's own error is not exported
		}
		return sent
	}
	if !h.Alive() {
		return unix.ESRCH
	}
	return unix.Kill(h.PID, sig)
}

// Alive reports whether the process runs; a zombie does not. What cannot be seen (no file
// descriptor is left) is no proof of its end.
func (h *Handle) Alive() bool {
	if ended, known := h.hasEnded(); known {
		return !ended
	}
	p, err := Read(h.PID)
	if err != nil {
		return !errors.Is(err, unix.ENOENT) && !errors.Is(err, unix.ESRCH)
	}
	return p.Start == h.Start && !p.Zombie()
}

// hasEnded polls the pidfd, which needs no new file descriptor. known is false if the pidfd is
// missing or closed.
func (h *Handle) hasEnded() (ended, known bool) {
	if h.fd == nil {
		return false, false
	}
	conn, err := h.fd.SyscallConn()
	if err != nil {
		return false, false
	}
	err = conn.Control(func(fd uintptr) {
		n, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, 0)
		ended, known = n > 0, err == nil
	})
	return ended, known && err == nil
}

// Wait returns nil when the process has ended, or the context's error when that ends first.
func (h *Handle) Wait(ctx context.Context) error {
	if h.fd == nil {
		return h.waitByPolling(ctx)
	}
	stop := context.AfterFunc(ctx, func() { _ = h.fd.SetReadDeadline(time.Unix(1, 0)) })
	defer stop()
	conn, err := h.fd.SyscallConn()
	if err != nil {
		return h.waitByPolling(ctx)
	}
	err = conn.Read(func(fd uintptr) bool {
		fds := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}
		n, err := unix.Poll(fds, 0)
		return err == nil && n > 0
	})
	if err == nil {
		return nil
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return h.waitByPolling(ctx)
}

// waitByPolling serves kernels without pidfd_open, and seccomp profiles that forbid it.
func (h *Handle) waitByPolling(ctx context.Context) error {
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for h.Alive() {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-tick.C:
		}
	}
	return nil
}

// Close releases the handle.
func (h *Handle) Close() {
	if h.fd != nil {
		_ = h.fd.Close()
	}
}
