package patroni

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

// takeoverMargin is what a new agent may need beyond its start: to find the server, start its guard
// and take the keys over.
const takeoverMargin = 2 * time.Second

// reexecutor serves POST /reexec.
type reexecutor struct {
	service    *Service
	program    installedProgram
	environ    []string // as it was at the start
	isStopping func() bool
	mu         sync.Mutex // held while a move to another program is prepared
}

// reexec replaces this process with the installed program. The process id stays, so systemd and the
// first process of a container notice no exit. To the cluster it is an agent that was killed and
// started again at a good moment (safety 5.11). It returns only if there is no move.
func (r *reexecutor) reexec(ctx context.Context, accept func(release string)) error {
	a := r.service.Agent() // it serves REST only after it was stored
	if !r.mu.TryLock() {
		return errors.New("another request is already switching this agent to the installed binary")
	}
	defer r.mu.Unlock()
	next, err := r.program.replacement()
	if err != nil {
		return err
	}
	if next == nil {
		if isNeeded, err := a.NeedsReexec(); !isNeeded {
			return err
		}
		next = r.program.running
	}
	if problem := a.Node().Status().StoreProblem; problem != "" {
		return errors.New("the DCS does not answer: " + problem)
	}
	if err := a.TryTLSChange(ctx); err != nil {
		return err
	}
	began := time.Now()
	release, err := r.runReexecCheck(ctx)
	if err != nil {
		return err
	}
	if err := checkFindsBinaries(release, a.File().PostgreSQL); err != nil {
		return err
	}
	away := takeoverMargin + 2*time.Since(began)
	// Two loops hold a renewal, which a leader may have to wait for.
	ctx, cancel := context.WithTimeout(ctx, max(2*a.Node().Status().Settings.LoopWait, 5*time.Second))
	defer cancel()
	return a.Suspend(ctx, away, func() error {
		if r.isStopping() { // the new program would not know of the signal
			return errors.New("the agent is shutting down")
		}
		if !r.program.isStill(next) {
			return errors.New(r.program.path + " has changed during its check (hint: try again)")
		}
		a.log.Info("switching to the installed binary; the server keeps running",
			"program", r.program.path, "release", release, "event", "reexec")
		accept(release)
		return r.exec()
	})
}

// exec runs the installed program in this process, with the same arguments and environment.
func (r *reexecutor) exec() error {
	defer r.service.options.Reloading()()
	syscall.ForkLock.RLock() // a child between fork and exec would hold our locks and ports
	defer syscall.ForkLock.RUnlock()
	return fmt.Errorf("run %s: %w", r.program.path, syscall.Exec(r.program.path, os.Args, r.environ))
}

// reapInheritedChildren waits for the children of the program that ran in this process before:
// its guards, its server, a callback. They would stay zombies. Call it before any child is started.
func reapInheritedChildren() {
	lists, _ := filepath.Glob("/proc/self/task/*/children") // the pattern is well formed
	for _, list := range lists {
		pids, _ := os.ReadFile(list) // the thread may have ended
		for field := range strings.FieldsSeq(string(pids)) {
			pid, _ := strconv.Atoi(field)
			killIfCallback(pid)
			go reapOnExit(pid)
		}
	}
}

// reapOnExit returns when the child has ended. It must not block in a system call, as
// os.Process.Wait does. In Go 1.26 and 1.27, a garbage collection that coincides with the start of
// a call can stop all goroutines until the call returns or a timer is due. No timer is set this
// early, and the child may end only when the guard kills the primary.
func reapOnExit(child int) {
	exits := make(chan os.Signal, 1)
	signal.Notify(exits, syscall.SIGCHLD)
	defer signal.Stop(exits)
	for {
		if pid, err := syscall.Wait4(child, nil, syscall.WNOHANG, nil); pid == child || err != nil {
			return // the instance may reap the server first
		}
		<-exits
	}
}

// killIfCallback ends a callback, as an agent that exits does. This program does not know it, so no
// later event would. A callback leads a process group, and its last arguments are the action, the
// role and the scope.
func killIfCallback(child int) {
	line, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", child)) // it may have ended
	args := strings.Split(strings.TrimSuffix(string(line), "\x00"), "\x00")
	if len(args) > 3 && strings.HasPrefix(args[len(args)-3], "on_") {
		_ = syscall.Kill(-child, syscall.SIGKILL) // it may have ended
	}
}
