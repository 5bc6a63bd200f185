package process

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
)

// attachTimeout bounds the wait for the guard. The agent treats a guard that is silent for this
// long as dead.
const attachTimeout = 2 * time.Second

// gate holds a process back that will become the postmaster. A nil gate is open.
type gate struct {
	launcher Launcher
	hold     *os.File // writing a byte releases the process; closing it, or our exit, ends the process
	wait     *os.File // the child's end of the pipe
}

func newGate(l Launcher) (*gate, error) {
	if l == nil {
		return nil, nil
	}
	wait, hold, err := os.Pipe()
	if err != nil {
		return nil, fmt.Errorf("create the pipe that delays the server start: %w", err)
	}
	return &gate{l, hold, wait}, nil
}

// command returns the command that runs argv behind the gate.
func (g *gate) command(argv []string) (path string, args []string) {
	if g == nil {
		return argv[0], argv
	}
	return g.launcher.Command(argv)
}

// files adds the process's end of the pipe, as file descriptor 3.
func (g *gate) files(std ...*os.File) []*os.File {
	if g == nil {
		return std
	}
	return append(std, g.wait)
}

// close closes the pipe, which ends a process that still waits.
func (g *gate) close() {
	if g != nil {
		_, _ = g.hold.Close(), g.wait.Close() // the second time they are closed already
	}
}

// open waits for the guard and releases r. If it fails, r has exited without becoming a server,
// either because the pipe was closed or by force.
func (g *gate) open(ctx context.Context, k *Supervisor, kills uint64, r *Run) error {
	if g == nil {
		return nil
	}
	defer g.close()
	err := g.admit(ctx, k, kills, r)
	if err == nil {
		return nil
	}
	g.close()
	for _, force := range []bool{false, true} {
		if force {
			_ = r.handle.Signal(unix.SIGKILL) // it is frozen, or not what it should be
		}
		waitCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), attachTimeout)
		left := r.AwaitEnd(waitCtx)
		cancel()
		if left == nil {
			return err
		}
	}
	return errors.Join(err, fmt.Errorf("cannot terminate a process that is waiting to start the server: %s",
		proc.Describe([]int{r.ID.PID})))
}

func (g *gate) admit(ctx context.Context, k *Supervisor, kills uint64, r *Run) error {
	_ = g.wait.Close() // the process has its own
	timeout := fmt.Errorf("it did not answer within %v", attachTimeout)
	attachCtx, cancel := context.WithTimeoutCause(ctx, attachTimeout, timeout)
	defer cancel()
	if err := g.launcher.Attach(attachCtx, r.ID.PID); err != nil {
		if cause := context.Cause(attachCtx); cause != nil && !errors.Is(err, cause) {
			err = fmt.Errorf("%w (%w)", err, cause)
		}
		return fmt.Errorf("the server was not started because the guard did not attach to it: %w", err)
	}
	if k.kills.Load() != kills {
		return errors.New("the server was killed while it was being started")
	}
	if err := ctx.Err(); err != nil {
		return context.Cause(ctx)
	}
	if _, err := g.hold.Write([]byte{1}); err != nil {
		return fmt.Errorf("release the server to start: %w", err)
	}
	return nil
}

// isHeldAtGate reports whether a process is held back to become a postmaster of our data directory:
// its arguments hold a command line as package conf makes it, and it works there already.
func (k *Supervisor) isHeldAtGate(pid int) bool {
	if !proc.WorksIn(pid, k.Data.Real()) {
		return false
	}
	args := proc.Arguments(pid)
	n := slices.Index(args, "-D")
	return n > 0 && n+2 < len(args) && args[n+1] == k.Data.Path && args[n+2] == "--config_file="+k.ConfigFile()
}
