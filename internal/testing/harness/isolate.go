//go:build linux

package harness

import (
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"syscall"

	"golang.org/x/sys/unix"
)

// Isolated returns a command that runs this program again with its own mounts and shared memory,
// as a testcluster.Machine needs. The child recognizes itself by the variable, given as NAME=VALUE,
// and calls [PrepareIsolated]. It is killed with its parent.
func Isolated(ctx context.Context, variable string, errOut io.Writer, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "/proc/self/exe", args...)
	cmd.Env = append(os.Environ(), variable)
	// The wrapper forces a pipe, so that Wait also waits for the reaper, which inherits it.
	// Removing the scratch directory any earlier would hide a frozen disk from the reaper.
	cmd.Stderr = struct{ io.Writer }{errOut}
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Unshareflags: unix.CLONE_NEWNS | unix.CLONE_NEWIPC, Pdeathsig: syscall.SIGKILL,
	}
	return cmd
}

// PrepareIsolated is the child's side of [Isolated]. Its clusters will be below scratch.
func PrepareIsolated(scratch string) error {
	// The limits of the packaged unit. A container may forbid them, and the agent then warns.
	_ = unix.Setrlimit(unix.RLIMIT_RTPRIO, &unix.Rlimit{Cur: 1, Max: 1})
	_ = unix.Setrlimit(unix.RLIMIT_MEMLOCK, &unix.Rlimit{Cur: 64 << 20, Max: 64 << 20})
	return errors.Join(unix.Mount("", "/", "", unix.MS_REC|unix.MS_SHARED, ""), os.Setenv("TMPDIR", scratch))
}
