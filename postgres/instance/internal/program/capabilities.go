package program

import (
	"fmt"
	"runtime"

	"golang.org/x/sys/unix"
)

// WithoutNetworkCapabilities calls start, whose child process does not inherit the capabilities
// that the agent has for a service address. With them, a backend could read and redirect the host's
// traffic. Others, such as CAP_IPC_LOCK, may be meant for PostgreSQL.
func WithoutNetworkCapabilities(start func() error) error {
	runtime.LockOSThread() // capabilities belong to a thread
	defer runtime.UnlockOSThread()
	for _, c := range []uintptr{unix.CAP_NET_ADMIN, unix.CAP_NET_RAW} {
		// The query fails only on a kernel without ambient capabilities.
		if has, _ := unix.PrctlRetInt(unix.PR_CAP_AMBIENT, unix.PR_CAP_AMBIENT_IS_SET, c, 0, 0); has != 1 {
			continue
		}
		if err := unix.Prctl(unix.PR_CAP_AMBIENT, unix.PR_CAP_AMBIENT_LOWER, c, 0, 0); err != nil {
			return fmt.Errorf("drop the capability %d: %w", c, err)
		}
		// The thread is still permitted to have it, and may start a callback next.
		defer func() { _ = unix.Prctl(unix.PR_CAP_AMBIENT, unix.PR_CAP_AMBIENT_RAISE, c, 0, 0) }()
	}
	return start()
}
