//go:build linux

// Package procs finds and kills processes by their properties (working directory, environment,
// executable, title) and not by their parent. A PostgreSQL backend has its own session and outlives
// its parent, so killing a process group does not reach it.
package procs

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// Match selects processes. It must not be true for the calling process.
type Match func(pid int) bool

// InDir matches processes whose working directory is dir or below it, even after dir was removed.
// Every process of a PostgreSQL server runs in its data directory.
func InDir(dir string) Match {
	return func(pid int) bool {
		cwd, err := asOwner(os.Readlink, procPath(pid, "cwd"))
		if err != nil {
			return false
		}
		cwd = strings.TrimSuffix(cwd, " (deleted)")
		return cwd == dir || strings.HasPrefix(cwd, dir+"/")
	}
}

// WithEnv matches processes that were started with the variable, given as NAME=VALUE. A process of
// PostgreSQL overwrites its environment with its title and is not found this way.
func WithEnv(variable string) Match {
	want := []byte(variable)
	return func(pid int) bool {
		env, err := asOwner(os.ReadFile, procPath(pid, "environ"))
		isWanted := func(v []byte) bool { return bytes.Equal(v, want) }
		return err == nil && slices.ContainsFunc(bytes.Split(env, []byte{0}), isWanted)
	}
}

// Runs matches processes whose executable is path or is below the folder path, even after it was
// removed or replaced.
func Runs(path string) Match {
	return func(pid int) bool {
		exe, err := asOwner(os.Readlink, procPath(pid, "exe"))
		exe = strings.TrimSuffix(exe, " (deleted)")
		return err == nil && (exe == path || strings.HasPrefix(exe, path+"/"))
	}
}

// RunsReplaced matches processes whose executable has been replaced or removed since their start.
func RunsReplaced(pid int) bool {
	exe, err := asOwner(os.Readlink, procPath(pid, "exe"))
	return err == nil && strings.HasSuffix(exe, " (deleted)")
}

// Titled matches processes that work in dir and whose title, as PostgreSQL sets it, contains text.
func Titled(dir, text string) Match {
	in := InDir(dir)
	return func(pid int) bool {
		title, err := os.ReadFile(procPath(pid, "cmdline"))
		return err == nil && bytes.Contains(title, []byte(text)) && in(pid)
	}
}

// Any matches what one of ms matches.
func Any(ms ...Match) Match {
	return func(pid int) bool { return slices.ContainsFunc(ms, func(m Match) bool { return m(pid) }) }
}

// Find lists the matching processes, except zombies and the caller.
func Find(m Match) []int {
	entries, err := os.ReadDir("/proc")
	if err != nil {
		return nil
	}
	var found []int
	for _, e := range entries {
		pid, err := strconv.Atoi(e.Name())
		if err != nil || pid == os.Getpid() || !m(pid) {
			continue
		}
		if s, err := Stat(pid); err == nil && s.Alive() {
			found = append(found, pid)
		}
	}
	return found
}

// Signal sends sig to each process that still matches while its pidfd is held, so that a reused pid
// is never hit. It returns the number of processes signalled.
func Signal(pids []int, m Match, sig os.Signal) int {
	signalled := 0
	for _, pid := range pids {
		p, err := os.FindProcess(pid)
		if err != nil {
			continue
		}
		if m(pid) && p.Signal(sig) == nil {
			signalled++
		}
		_ = p.Release()
	}
	return signalled
}

// Freeze sends SIGSTOP to each matching process and waits until it has stopped. It returns the
// number of processes signalled.
func Freeze(m Match) (signalled int, err error) {
	pids := Find(m)
	signalled = Signal(pids, m, syscall.SIGSTOP)
	for _, pid := range pids {
		if m(pid) {
			err = errors.Join(err, AwaitStop(pid))
		}
	}
	return signalled, err
}

// AwaitStop waits until a process that was sent SIGSTOP has stopped. The kernel stops its threads
// only when one of them handles the signal. On a busy machine, the others keep running until that
// thread is scheduled.
func AwaitStop(pid int) error {
	limit := time.NewTimer(time.Minute)
	defer limit.Stop()
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for !isStopped(pid) {
		select {
		case <-tick.C:
		case <-limit.C:
			return fmt.Errorf("process %d does not stop", pid)
		}
	}
	return nil
}

// isStopped reports whether no thread of a process is running. That includes a process that has
// exited.
func isStopped(pid int) bool {
	threads, _ := os.ReadDir(procPath(pid, "task"))
	for _, thread := range threads {
		s, err := readStat(pid, procPath(pid, "task/"+thread.Name()+"/stat"))
		if err == nil && s.Alive() && s.State != 'T' {
			return false
		}
	}
	return true
}

// Kill sends SIGKILL to all matching processes, repeatedly until none is left.
func Kill(ctx context.Context, m Match) error {
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for {
		pids := Find(m)
		if len(pids) == 0 {
			return nil
		}
		Signal(pids, m, syscall.SIGKILL)
		select {
		case <-ctx.Done():
			return fmt.Errorf("kill processes %v: %w", pids, context.Cause(ctx))
		case <-tick.C:
		}
	}
}

// State holds fields of /proc/PID/stat.
type State struct {
	PID, Parent int
	State       byte   // R, S, D, T, Z, X
	CPU         uint64 // user and system time, in clock ticks (1/100 s on Linux)
	Reaped      uint64 // CPU time of the children that it has reaped
	Start       uint64 // clock ticks since boot
}

// Alive reports whether the process is neither a zombie nor dead.
func (s State) Alive() bool { return s.State != 'Z' && s.State != 'X' }

// Stat reads /proc/PID/stat.
func Stat(pid int) (State, error) { return readStat(pid, procPath(pid, "stat")) }

func readStat(pid int, file string) (State, error) {
	raw, err := os.ReadFile(file)
	if err != nil {
		return State{}, err
	}
	// The name is in parentheses and may contain spaces and parentheses. Fields are numbered as in
	// proc(5), and f begins with the state (3).
	end := bytes.LastIndexByte(raw, ')')
	f := strings.Fields(string(raw[end+1:]))
	if end < 0 || len(f) < 20 {
		return State{}, fmt.Errorf("read %s: %d fields", file, len(f))
	}
	num := func(field int) uint64 {
		n, _ := strconv.ParseUint(f[field-3], 10, 64)
		return n
	}
	return State{
		PID:    pid,
		State:  f[0][0],
		Parent: int(num(4)),
		CPU:    num(14) + num(15),
		Reaped: num(16) + num(17),
		Start:  num(22),
	}, nil
}

// Postmaster reads the process ID in dir's postmaster.pid and reports whether that process is
// running in dir.
func Postmaster(dir string) (pid int, alive bool) {
	raw, err := os.ReadFile(filepath.Join(dir, "postmaster.pid"))
	if err != nil {
		return 0, false
	}
	line, _, _ := strings.Cut(string(raw), "\n")
	pid, err = strconv.Atoi(strings.TrimSpace(line))
	if err != nil {
		return 0, false
	}
	s, err := Stat(pid)
	return pid, err == nil && s.Alive() && InDir(dir)(pid)
}

func procPath(pid int, file string) string { return "/proc/" + strconv.Itoa(pid) + "/" + file }

// The ioctl(2) requests FIFREEZE and FITHAW, for a folder of a file system. While the file system
// is frozen, writes block uninterruptibly.
const (
	FreezeDisk = 0xC0045877
	ThawDisk   = 0xC0045878
)
