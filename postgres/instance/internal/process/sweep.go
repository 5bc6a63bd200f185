package process

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
	"github.com/tanist-ha/tanist/postgres/instance/internal/program"
)

// Sweep kills the children of a dead postmaster. They keep serving clients, and their shared memory
// blocks the next start. It returns when no process is left and the shared memory is unused. If ctx
// ends first, the error names the processes that cannot die (state D, a disk that hangs). No
// postmaster may be running.
func (k *Supervisor) Sweep(ctx context.Context, last *PidFile) error {
	if last == nil {
		last, _ = k.ReadPidFile() // left by a crash
	}
	backoff := proc.Backoff{Next: time.Millisecond, Limit: rescanInterval}
	for began := time.Now(); ; {
		left, err := k.Orphans()
		if err != nil && !backoff.Wait(ctx, nil) {
			return fmt.Errorf("sweep: look for processes of the last postmaster: %w", err)
		}
		if err != nil {
			continue // unknown: retry
		}
		if i := slices.IndexFunc(left, isUpgradeServer); i >= 0 {
			return upgradeError(left[i])
		}
		for _, pid := range left {
			if args := proc.Arguments(pid); slices.Contains(args, "--single") && !slices.Contains(args, SingleMark) {
				return fmt.Errorf("a single-user session uses the data directory, as process %d (hint: end it)", pid)
			}
			k.killOrphan(pid)
		}
		attached := sharedMemoryUsers(last)
		if len(left) == 0 && attached == 0 {
			return nil
		}
		if k.awaitOrphans(ctx, left, last, time.Since(began)); ctx.Err() != nil {
			if len(left) == 0 {
				return fmt.Errorf("sweep: %d processes still use the shared memory segment %d "+
					"of the last postmaster: %w",
					attached, last.shmID, context.Cause(ctx))
			}
			return fmt.Errorf("sweep: processes of the last postmaster cannot be terminated: %s: %w",
				proc.Describe(left), context.Cause(ctx))
		}
	}
}

// rescanInterval is the longest time between two scans of a sweep.
const rescanInterval = 50 * time.Millisecond

// awaitOrphans waits until killed processes seem gone, or the next scan is due. It only looks at
// those: a scan of all processes takes the CPU time that they need to exit.
func (k *Supervisor) awaitOrphans(ctx context.Context, pids []int, last *PidFile, waited time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, rescanInterval)
	defer cancel()
	dir := k.Data.Real()
	remains := func(pid int) bool { return proc.WorksIn(pid, dir) }
	pause := max(waited/8, time.Millisecond)
	for poll := (proc.Backoff{Next: pause, Limit: pause}); poll.Wait(ctx, nil); {
		if sharedMemoryUsers(last) == 0 && !slices.ContainsFunc(pids, remains) {
			return
		}
	}
}

// CheckDown fails if a server runs on the data directory.
func (k *Supervisor) CheckDown() error {
	if r := k.Running(); r != nil {
		return fmt.Errorf("a server is already running on the data directory, as process %d", r.ID.PID)
	}
	return nil
}

// PrepareOffline checks that the data directory is complete and that no server runs on it. It then
// sweeps and repairs the directory, and returns pg_control.
func (k *Supervisor) PrepareOffline(ctx context.Context) (*postgres.Control, error) {
	if err := k.CheckDown(); err != nil {
		return nil, err
	}
	if c, problem := k.Data.Condition(); c != postgres.DataDirReady {
		return nil, fmt.Errorf("the data directory is %s: %s", c, problem)
	}
	if err := k.Sweep(ctx, nil); err != nil {
		return nil, err
	}
	if err := k.Data.Tidy(); err != nil {
		return nil, err
	}
	return k.Data.ReadControl(ctx)
}

// Orphans lists the PostgreSQL server processes whose working directory is our data directory, and
// those that a dead agent had released to become one.
func (k *Supervisor) Orphans() ([]int, error) {
	pids, err := proc.All()
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(pids, k.UnrelatedFilter()), nil
}

// UnrelatedFilter returns a function that is true for each process that Orphans does not list.
func (k *Supervisor) UnrelatedFilter() func(pid int) bool {
	dir, name := k.Data.Real(), k.Data.Programs.Name(program.Postgres)
	return func(pid int) bool {
		// In this order: during exec a process has no arguments, but it has its new executable by
		// then.
		return !proc.WorksIn(pid, dir) || !k.isHeldAtGate(pid) && filepath.Base(proc.Executable(pid)) != name
	}
}

// killOrphan kills pid if it still is one of ours once it is held by a handle.
func (k *Supervisor) killOrphan(pid int) {
	h, err := proc.Open(pid)
	if err != nil {
		return
	}
	defer h.Close()
	if k.IsServerProcess(pid) || k.isHeldAtGate(pid) {
		_ = h.Signal(unix.SIGKILL)
	}
}

// sharedMemoryUsers is the attach count of the segment that a postmaster.pid names; 0 if it is
// gone.
func sharedMemoryUsers(f *PidFile) int {
	if f == nil || f.shmID < 0 {
		return 0
	}
	var desc unix.SysvShmDesc
	if _, err := unix.SysvShmCtl(f.shmID, unix.IPC_STAT, &desc); err != nil {
		return 0
	}
	if desc.Perm.Key != f.shmKey || desc.Cpid != 0 && int(desc.Cpid) != f.pid {
		// The id was given to another segment. The key is the inode of a data directory: on volumes
		// that were made alike, two servers have the same, and after a restart of the machine the
		// other one may have come first.
		return 0
	}
	return int(desc.Nattch)
}

// SweepTools ends programs that a dead agent left working on the data directory.
func (k *Supervisor) SweepTools() {
	if m, err := k.Data.ReadMarker(); err != nil || m != nil && !m.Whole {
		if err := k.EndScripts(); err != nil {
			k.Log.Warn("could not terminate a command left by an earlier agent", "error", err)
		}
	}
	var names []string
	for _, p := range []string{program.InitDB, program.BaseBackup, program.Rewind} {
		names = append(names, k.Data.Programs.Name(p))
	}
	pids, err := proc.All()
	if err != nil {
		return
	}
	for _, pid := range pids {
		if !slices.Contains(names, filepath.Base(proc.Executable(pid))) {
			continue
		}
		touchesUs := slices.ContainsFunc(proc.Arguments(pid), func(a string) bool {
			_, value, ok := strings.Cut(a, "=")
			return a == k.Data.Path || ok && value == k.Data.Path
		})
		if h, err := proc.Open(pid); err == nil {
			if touchesUs && !proc.SeesAnotherFolder(pid, k.Data.Path) {
				k.Log.Warn("terminated a program left by an earlier agent",
					"pid", pid, "program", proc.Executable(pid), "event", "leftover-ended")
				_ = h.Signal(unix.SIGKILL)
			}
			h.Close()
		}
	}
}

// EndScripts kills what is left of user commands that fill the data directory. They would keep
// writing there.
func (k *Supervisor) EndScripts() error {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	backoff := proc.Backoff{Next: time.Millisecond, Limit: 50 * time.Millisecond}
	mark := program.WorksOn(k.Data.Path)
	for {
		pids, err := proc.All()
		if err != nil {
			return err
		}
		left := slices.DeleteFunc(pids, func(pid int) bool {
			return !proc.HasVariable(pid, mark) || proc.SeesAnotherFolder(pid, k.Data.Path)
		})
		if len(left) == 0 {
			return nil
		}
		for _, pid := range left {
			if h, err := proc.Open(pid); err == nil {
				if proc.HasVariable(pid, mark) {
					_ = h.Signal(unix.SIGKILL)
				}
				h.Close()
			}
		}
		if !backoff.Wait(ctx, nil) {
			return fmt.Errorf("a command that fills the data directory cannot be terminated: %s", proc.Describe(left))
		}
	}
}

// SingleMark distinguishes a server in single-user mode that an agent started from one that an
// operator works with.
const SingleMark = "--archive_command=false"
