package process

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
	"github.com/tanist-ha/tanist/postgres/instance/internal/program"
)

const unixENOTDIR = unix.ENOTDIR

// Run is one postmaster process that this Instance watches, whether started or adopted.
type Run struct {
	ID            postgres.Postmaster
	handle        *proc.Handle
	child         *os.Process   // nil if it was adopted
	stopRequested atomic.Bool   // the agent has signalled it to stop
	ready         atomic.Bool   // it has accepted clients since we started it
	Ended         chan struct{} // closed when it has ended and, if it is our child, was reaped

	exitClassified chan struct{} // closed after Ended, once stoppedOutside is set
	stoppedOutside bool          // it shut down without a request from the agent

	mu            sync.Mutex
	RestartReason error    // why it needs a restart before it may be promoted
	status        string   // how it exited; set before Ended is closed
	file          *PidFile // as last read while it ran: a clean exit removes postmaster.pid
}

// ChildByTitle returns the pid of the postmaster's child whose title starts with kind, or 0.
func (r *Run) ChildByTitle(scope, kind string) int {
	for _, pid := range proc.Children(r.ID.PID) {
		title := strings.TrimPrefix(strings.Join(proc.Arguments(pid), " "), "postgres: ")
		if strings.HasPrefix(strings.TrimPrefix(title, scope+": "), kind) {
			return pid
		}
	}
	return 0
}

// Crashed reports whether the postmaster is known to have exited without a shutdown request.
func (r *Run) Crashed() bool {
	select {
	case <-r.exitClassified:
		return !r.stopRequested.Load() && !r.stoppedOutside
	default:
		return false
	}
}

// Alive reports whether no exit has been seen yet. The process may have exited a moment ago.
func (r *Run) Alive() bool {
	select {
	case <-r.Ended:
		return false
	default:
		return true
	}
}

// Remember caches f if it describes r.
func (r *Run) Remember(f *PidFile) {
	if f != nil && f.pid == r.ID.PID {
		r.mu.Lock()
		r.file = f
		r.mu.Unlock()
	}
}

// Remembered returns the cached postmaster.pid, or nil if it was never read.
func (r *Run) Remembered() *PidFile {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.file
}

// ExitStatus is how r ended; "" while it runs, or if unknown.
func (r *Run) ExitStatus() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.status
}

// Last returns the postmaster that was seen last, whether or not it still runs; nil: none was seen.
func (k *Supervisor) Last() *Run { return k.current.Load() }

// Running returns the running postmaster, or nil. It adopts one that this agent did not start.
func (k *Supervisor) Running() *Run {
	if r := k.current.Load(); r != nil && r.Alive() && r.handle.Alive() {
		return r
	}
	f, err := k.ReadPidFile()
	if err != nil || f == nil || f.standalone || isUpgradeServer(f.pid) {
		return nil
	}
	k.adoptMu.Lock()
	defer k.adoptMu.Unlock()
	if r := k.current.Load(); r != nil && r.ID.PID == f.pid && r.Alive() && r.handle.Alive() {
		return r
	}
	h := k.ProvenPostmaster(f.pid)
	if h == nil {
		return nil
	}
	k.Log.Info("adopted a running postmaster", "pid", f.pid)
	r := k.watch(h, nil)
	r.Remember(f)
	k.Adopted()
	return r
}

// ProvenPostmaster opens pid if that process is the postmaster of our data directory, and not
// another program that got the same pid, nor a child of an earlier postmaster: those have a title
// instead of a command line.
func (k *Supervisor) ProvenPostmaster(pid int) *proc.Handle {
	h, err := proc.Open(pid)
	if err != nil {
		return nil
	}
	if !k.IsServerProcess(pid) || isChildTitle(proc.Arguments(pid)) || !h.Alive() {
		h.Close()
		return nil
	}
	return h
}

// IsServerProcess reports whether a process runs the PostgreSQL server with our data directory as
// its working directory, as a postmaster and all its children do.
func (k *Supervisor) IsServerProcess(pid int) bool {
	return filepath.Base(proc.Executable(pid)) == k.Data.Programs.Name(program.Postgres) &&
		proc.WorksIn(pid, k.Data.Real())
}

func isChildTitle(args []string) bool {
	return len(args) > 0 && strings.HasPrefix(args[0], "postgres: ")
}

// ServerFile is postmaster.pid of the server that runs: as remembered, else as it is on disk; nil
// if there is none.
func (k *Supervisor) ServerFile() *PidFile {
	r := k.current.Load()
	if r != nil && r.Alive() {
		if f := r.Remembered(); f != nil && f.Port != 0 && f.Status != "" {
			return f
		}
	}
	f, err := k.ReadPidFile()
	if err != nil {
		return nil
	}
	if r != nil {
		r.Remember(f)
	}
	return f
}

// watch makes h the current postmaster and reports its exit through Exits. child is nil for an
// adopted one.
func (k *Supervisor) watch(h *proc.Handle, child *os.Process) *Run {
	r := &Run{
		ID:             postgres.Postmaster{PID: h.PID, Start: h.Start},
		handle:         h,
		child:          child,
		Ended:          make(chan struct{}),
		exitClassified: make(chan struct{}),
	}
	k.current.Store(r)
	var pidFile *os.File
	if child == nil {
		pidFile, _ = os.Open(k.PidFilePath()) // without it, pg_control shows a clean shutdown
	}
	k.Life.Go(func(life context.Context) {
		defer h.Close()
		defer pidFile.Close()
		if err := h.Wait(life); err != nil {
			return // the Instance was closed; the server keeps running
		}
		if child == nil || r.ready.Load() {
			k.cancelExclusiveBackup()
		}
		status := proc.Reap(h.PID, child)
		r.mu.Lock()
		r.status = status
		r.mu.Unlock()
		close(r.Ended)
		r.stoppedOutside = k.endedOutside(life, r, pidFile)
		close(r.exitClassified)
		problem := k.exitReason(r)
		if problem == "" || !r.ready.Load() { // Start reports a failed start itself
			k.Log.Info("postmaster exited", "pid", h.PID, "status", status)
		} else {
			k.Log.Warn("the server exited unexpectedly", "pid", h.PID, "status", status, "problem", problem)
		}
		k.sendExit(postgres.Exit{Postmaster: r.ID, Status: status, Problem: problem, Outside: r.stoppedOutside})
	})
	return r
}

// cancelExclusiveBackup runs before the exit is reported, so a disk that hangs delays that report.
// It therefore touches no file from PostgreSQL 15 on, which has no exclusive backups.
func (k *Supervisor) cancelExclusiveBackup() {
	if k.Data.Major() >= 15 {
		return
	}
	switch cancelled, err := k.Data.CancelExclusiveBackup(); {
	case err != nil:
		k.Log.Warn("could not check for an exclusive backup that the server has left unfinished", "error", err)
	case cancelled:
		k.Log.Warn("the server has exited during an exclusive backup, so that backup is invalid",
			"file", "backup_label.old")
	}
}

// sendExit never blocks: if the channel is full, the oldest exit is dropped.
func (k *Supervisor) sendExit(e postgres.Exit) {
	for {
		select {
		case k.exits <- e:
			return
		default:
		}
		select {
		case <-k.exits:
		default:
		}
	}
}

// Exits reports the exit of each postmaster, started or adopted, as it happens.
func (k *Supervisor) Exits() <-chan postgres.Exit { return k.exits }

// Signal sends sig to r. A process that is gone is not an error: its exit is reported elsewhere.
func (r *Run) Signal(sig unix.Signal) error {
	if sig == unix.SIGINT || sig == unix.SIGQUIT || sig == unix.SIGTERM {
		r.stopRequested.Store(true)
	}
	if sig == unix.SIGHUP && !handlesSIGHUP(r.ID.PID) {
		return nil
	}
	err := r.handle.Signal(sig)
	if errors.Is(err, unix.ESRCH) || errors.Is(err, os.ErrClosed) {
		return nil
	}
	return err
}

// StopRequested reports whether the agent has signalled r to stop.
func (r *Run) StopRequested() bool { return r.stopRequested.Load() }

// AwaitEnd waits for the end of r.
func (r *Run) AwaitEnd(ctx context.Context) error {
	select {
	case <-r.Ended:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// handlesSIGHUP reports whether the server pid reloads its configuration on SIGHUP. A server that
// has just been started does not yet. The signal would kill it, and is not needed, because it
// installs its handlers before it reads its configuration (PostgreSQL source, PostmasterMain).
//
// Until the guard releases it, the process is a copy of the agent's program. During exec the kernel
// briefly shows the new executable with the old signal handlers (Linux source, begin_new_exec).
// Those of a Go program include SIGPROF.
func handlesSIGHUP(pid int) bool {
	for backoff := (proc.Backoff{Next: time.Millisecond, Limit: 10 * time.Millisecond}); ; {
		if exe := proc.Executable(pid); exe != "" && exe == proc.Executable(os.Getpid()) {
			return false
		}
		p, err := proc.Read(pid)
		if err != nil || p.Catches&(1<<(unix.SIGPROF-1)) == 0 {
			return err != nil || p.Catches&(1<<(unix.SIGHUP-1)) != 0
		}
		if backoff.Next >= backoff.Limit { // a library of this server's handles SIGPROF, too
			return p.Catches&(1<<(unix.SIGHUP-1)) != 0
		}
		backoff.Wait(context.Background(), nil)
	}
}
