package process

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
	"github.com/tanist-ha/tanist/postgres/instance/internal/program"
)

// Launch describes one start of the postmaster.
type Launch struct {
	Args     []string
	Kills    uint64   // how often Kill had been called when the start began
	Launcher Launcher // nil: the server is started without a guard
	Locks    []string // files that the server will make beside its sockets
	// Recovers means that the server is ready only when its recovery has ended, and not while it
	// recovers without accepting connections (hot_standby off).
	Recovers bool
	// Unopened, if not nil, reports whether a standby has recovered and still admits nobody. That
	// ends the start too. It is asked once a second.
	Unopened func(*Run) bool
	// CheckSockets, if not nil, is called once the server has opened its sockets. An error shuts
	// the server down, and fails the start.
	CheckSockets func() error
}

// Start starts the postmaster and returns when it accepts connections. If ctx ends before, or Kill
// was called since the start began, the server is ended.
func (k *Supervisor) Start(ctx context.Context, l Launch, phase func(postgres.Phase)) (*Run, error) {
	if err := os.Remove(k.PidFilePath()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err // the sweep has proved that the file is stale
	}
	k.makeSocketFolders(l.Locks)
	k.dropStaleLocks(l.Locks)
	log, err := k.openServerLog()
	if err != nil {
		return nil, err
	}
	defer log.close()
	r, err := k.spawn(ctx, l, log.file)
	if err != nil {
		return nil, err
	}
	if k.kills.Load() != l.Kills {
		return nil, errors.Join(errors.New("the server was killed while it was being started"), k.abandon(r))
	}
	phase(postgres.Phase{Name: postgres.PhaseStarting})
	backoff := proc.Backoff{Next: 2 * time.Millisecond, Limit: 5 * time.Millisecond, Yields: true}
	asked := time.Now()
	for began := asked; ; {
		if time.Since(began) > time.Second {
			backoff.Limit = 20 * time.Millisecond // a long recovery
		}
		f, err := k.ReadPidFile()
		if err == nil && f != nil && f.pid == r.ID.PID {
			r.Remember(f)
			if f.Status != "" && l.CheckSockets != nil { // the status is written after the sockets are bound
				if err := l.CheckSockets(); err != nil {
					return nil, errors.Join(err, k.shutDownUnwanted(ctx, r))
				}
				l.CheckSockets = nil
			}
			if f.Status == StatusReady || f.Status == statusStandby && !l.Recovers {
				r.ready.Store(true)
				return r, nil
			}
		}
		if l.Unopened != nil && time.Since(asked) > time.Second {
			if l.Unopened(r) {
				r.ready.Store(true)
				return r, nil
			}
			asked = time.Now()
		}
		if backoff.Wait(ctx, r.Ended) {
			continue
		}
		if !r.Alive() {
			k.awaitCollector(ctx, log)
			return nil, &EarlyExitError{r.ExitStatus(), k.explainLog(log)}
		}
		return nil, errors.Join(context.Cause(ctx), k.abandon(r))
	}
}

// EarlyExitError means that a server exited before it accepted connections.
type EarlyExitError struct{ Status, LogTail string }

func (e *EarlyExitError) Error() string {
	return fmt.Sprintf("the server exited (%s) before it accepted connections: %s", e.Status, e.LogTail)
}

// ByItself reports whether the server exited without being killed.
func (e *EarlyExitError) ByItself() bool { return strings.HasPrefix(e.Status, "exit status") }

// spawn starts the postmaster in its own session, so that it outlives the agent. With a launcher,
// the process becomes PostgreSQL only when the guard holds it.
func (k *Supervisor) spawn(ctx context.Context, l Launch, log *os.File) (*Run, error) {
	null, err := os.Open(os.DevNull)
	if err != nil {
		return nil, err
	}
	defer null.Close()
	g, err := newGate(l.Launcher)
	if err != nil {
		return nil, err
	}
	defer g.close()
	r, err := k.fork(l, g, null, log)
	if err != nil {
		return nil, err
	}
	if err := g.open(ctx, k, l.Kills, r); err != nil {
		return nil, err
	}
	k.Log.Info("started postmaster", "pid", r.ID.PID)
	return r, nil
}

// fork makes the process and watches it.
func (k *Supervisor) fork(l Launch, g *gate, null, log *os.File) (*Run, error) {
	path, args := g.command(append([]string{k.Data.Programs.Path(program.Postgres)}, l.Args...))
	k.adoptMu.Lock() // prevent its adoption until we watch it as its parent
	defer k.adoptMu.Unlock()
	var child *os.Process
	err := program.WithoutNetworkCapabilities(func() (err error) {
		child, err = os.StartProcess(path, args, &os.ProcAttr{
			Dir:   k.Data.Path,
			Env:   program.Environment("PG_GRANDPARENT_PID=" + strconv.Itoa(os.Getpid())),
			Files: g.files(null, log, log),
			Sys:   &syscall.SysProcAttr{Setsid: true},
		})
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("run %s: %w (hint: set postgresql.bin_dir to the directory of the PostgreSQL binaries)",
			path, err)
	}
	h, err := proc.OpenChild(child.Pid)
	if err != nil { // it was reaped elsewhere, or there is no /proc
		_ = child.Kill()
		state, _ := child.Wait()
		return nil, fmt.Errorf("the server exited immediately (%v)", state)
	}
	return k.watch(h, child), nil
}

// shutDownUnwanted tries a fast shutdown first, as a crash recovery would empty unlogged tables.
func (k *Supervisor) shutDownUnwanted(ctx context.Context, r *Run) error {
	_ = r.Signal(unix.SIGINT) // it may have exited
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	_ = r.AwaitEnd(ctx) // abandon handles a server that is still there
	return k.abandon(r)
}

// abandon ends a server that was started and is not wanted any more.
func (k *Supervisor) abandon(r *Run) error {
	_ = r.Signal(unix.SIGQUIT)
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	if r.AwaitEnd(ctx) != nil {
		return k.Kill("the start was aborted")
	}
	return k.Sweep(ctx, r.Remembered())
}
