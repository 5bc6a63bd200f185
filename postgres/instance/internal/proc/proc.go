package proc

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// Process is what /proc reports about one process (proc(5)).
type Process struct {
	PID, Parent int
	State       byte   // 'Z' is a zombie, 'D' cannot be interrupted, 'T' is stopped
	Exiting     bool   // it runs no code of its program any more
	Killed      bool   // SIGKILL is pending: it has yet to return from the kernel
	Start       uint64 // clock ticks since boot
	Catches     uint64 // signals that have a handler, one bit each
}

// Read reads /proc/PID/stat. The second field, the name, may hold spaces and parentheses, so the
// others are counted from the last parenthesis.
func Read(pid int) (Process, error) {
	raw, err := os.ReadFile(procPath(pid, "stat"))
	if err != nil {
		return Process{}, err
	}
	end := bytes.LastIndexByte(raw, ')')
	fields := strings.Fields(string(raw[end+1:]))
	if end < 0 || len(fields) < 32 {
		return Process{}, fmt.Errorf("read %s: unknown format", procPath(pid, "stat"))
	}
	parent, err := strconv.Atoi(fields[1])
	if err != nil {
		return Process{}, fmt.Errorf("read %s: %w", procPath(pid, "stat"), err)
	}
	start, err := strconv.ParseUint(fields[19], 10, 64)
	if err != nil {
		return Process{}, fmt.Errorf("read %s: %w", procPath(pid, "stat"), err)
	}
	const flagExiting = 0x4 // PF_EXITING of the kernel
	flags, err := strconv.ParseUint(fields[6], 10, 64)
	if err != nil {
		return Process{}, fmt.Errorf("read %s: %w", procPath(pid, "stat"), err)
	}
	pending, err := strconv.ParseUint(fields[28], 10, 64)
	if err != nil {
		return Process{}, fmt.Errorf("read %s: %w", procPath(pid, "stat"), err)
	}
	catches, err := strconv.ParseUint(fields[31], 10, 64)
	if err != nil {
		return Process{}, fmt.Errorf("read %s: %w", procPath(pid, "stat"), err)
	}
	return Process{
		PID:     pid,
		Parent:  parent,
		State:   fields[0][0],
		Exiting: flags&flagExiting != 0,
		Killed:  pending&(1<<(unix.SIGKILL-1)) != 0,
		Start:   start,
		Catches: catches,
	}, nil
}

// Wakeups counts how often a process has slept and run again; 0: unknown.
func Wakeups(pid int) uint64 { return counter(pid, "status", "voluntary_ctxt_switches") }

// Writes counts the system calls with which a process has written; 0: unknown.
func Writes(pid int) uint64 { return counter(pid, "io", "syscw") }

// CountsWrites reports whether [Writes] is known for a process.
func CountsWrites(pid int) bool {
	_, err := os.ReadFile(procPath(pid, "io"))
	return err == nil
}

// counter reads a line other than the first from a file of the process.
func counter(pid int, file, name string) uint64 {
	raw, err := os.ReadFile(procPath(pid, file))
	if err != nil {
		return 0
	}
	_, rest, _ := strings.Cut(string(raw), "\n"+name+":")
	count, _, _ := strings.Cut(rest, "\n")
	n, _ := strconv.ParseUint(strings.TrimSpace(count), 10, 64) // 0 where the kernel has no such line
	return n
}

// Zombie reports whether the process has ended and waits to be reaped.
func (p Process) Zombie() bool { return p.State == 'Z' || p.State == 'X' }

func procPath(pid int, name string) string {
	return filepath.Join("/proc", strconv.Itoa(pid), name)
}

// Executable is the file that a process runs. The mark that the file was deleted, as after a
// package upgrade, is cut off. It is "" for processes of other users, kernel threads and zombies.
func Executable(pid int) string {
	link, err := os.Readlink(procPath(pid, "exe"))
	if err != nil {
		return ""
	}
	return strings.TrimSuffix(link, " (deleted)")
}

// WorkingDir is the working directory of a process, "" if it may not be seen.
func WorkingDir(pid int) string {
	link, err := os.Readlink(procPath(pid, "cwd"))
	if err != nil {
		return ""
	}
	return strings.TrimSuffix(link, " (deleted)")
}

// WorksIn reports whether a process has dir as its working directory. Where it has mounts of its
// own, as a container on the host's process ids does, a path of the same name may be another
// folder: the server of another cluster.
func WorksIn(pid int, dir string) bool {
	if WorkingDir(pid) != dir {
		return false
	}
	theirs, err := os.Readlink(procPath(pid, "ns/mnt"))
	if ours, ourErr := os.Readlink("/proc/self/ns/mnt"); err == nil && ourErr == nil && theirs == ours {
		return true // even if the folder was removed and recreated
	}
	there, err := os.Stat(procPath(pid, "cwd"))
	if err != nil {
		return false
	}
	here, err := os.Stat(dir)
	return err == nil && os.SameFile(here, there)
}

// SeesAnotherFile reports whether path is known to name a different file for the process than for
// us, as in a container with its own volume.
func SeesAnotherFile(pid int, path string) bool {
	there, errThere := os.Stat(procPath(pid, "root") + path)
	here, errHere := os.Stat(path)
	return errThere == nil && errHere == nil && !os.SameFile(here, there)
}

// Arguments is the command line of a process. PostgreSQL's children overwrite it by a title.
func Arguments(pid int) []string {
	raw := CommandLine(pid)
	if raw == nil {
		return nil
	}
	return strings.Split(strings.TrimRight(string(raw), "\x00"), "\x00")
}

// CommandLine is the raw command line from the kernel; nil: it cannot be read.
func CommandLine(pid int) []byte {
	raw, err := os.ReadFile(procPath(pid, "cmdline"))
	if err != nil {
		return nil
	}
	return raw
}

// OpenFiles lists the paths of the files that a process has open, as far as they can be read.
func OpenFiles(pid int) (paths []string) {
	entries, _ := os.ReadDir(procPath(pid, "fd"))
	for _, e := range entries {
		if path, err := os.Readlink(procPath(pid, "fd/"+e.Name())); err == nil {
			paths = append(paths, path)
		}
	}
	return paths
}

// HasVariable reports whether a process of ours was started with name=value in its environment.
func HasVariable(pid int, variable string) bool {
	raw, err := os.ReadFile(procPath(pid, "environ"))
	return err == nil && bytes.Contains(append([]byte{0}, raw...), []byte("\x00"+variable+"\x00"))
}

// All lists the process ids that exist now.
func All() ([]int, error) {
	dir, err := os.Open("/proc")
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	names, err := dir.Readdirnames(-1)
	if err != nil {
		return nil, err
	}
	pids := make([]int, 0, len(names))
	for _, n := range names {
		if pid, err := strconv.Atoi(n); err == nil {
			pids = append(pids, pid)
		}
	}
	return pids, nil
}

// Children lists the children of a process. Kernels without the children file are scanned.
func Children(pid int) []int {
	raw, err := os.ReadFile(procPath(pid, filepath.Join("task", strconv.Itoa(pid), "children")))
	if err == nil {
		var pids []int
		for f := range strings.FieldsSeq(string(raw)) {
			if n, err := strconv.Atoi(f); err == nil {
				pids = append(pids, n)
			}
		}
		return pids
	}
	all, err := All()
	if err != nil {
		return nil
	}
	var pids []int
	for _, n := range all {
		if p, err := Read(n); err == nil && p.Parent == pid {
			pids = append(pids, n)
		}
	}
	return pids
}

// Reap collects an ended child, so that no zombie blocks the next start. An adopted postmaster can
// be our child too: when the agent is process 1.
func Reap(pid int, child *os.Process) string {
	if child != nil {
		state, err := child.Wait()
		if err != nil {
			return ""
		}
		return state.String()
	}
	var ws unix.WaitStatus
	if got, err := unix.Wait4(pid, &ws, unix.WNOHANG, nil); err != nil || got != pid {
		return ""
	}
	if ws.Signaled() {
		return "signal: " + ws.Signal().String()
	}
	return "exit status " + strconv.Itoa(ws.ExitStatus())
}

// Describe names processes with their states, for people.
func Describe(pids []int) string {
	var parts []string
	for _, pid := range pids {
		s := strconv.Itoa(pid)
		if p, err := Read(pid); err == nil {
			s += " (state " + string(p.State) + ")"
		}
		parts = append(parts, s)
	}
	return strings.Join(parts, ", ")
}

// SeesAnotherFolder is SeesAnotherFile for a folder that we may not have created yet. Its parent
// decides then.
func SeesAnotherFolder(pid int, dir string) bool {
	if _, err := os.Stat(dir); os.IsNotExist(err) {
		dir = filepath.Dir(dir)
	}
	return SeesAnotherFile(pid, dir)
}

// clockTick is the unit of Process.Start on all architectures that Go supports (USER_HZ).
const clockTick = 10 * time.Millisecond

// Age is how long the process has run, or 0 if the clock cannot be read.
func (p Process) Age() time.Duration {
	var now unix.Timespec
	if unix.ClockGettime(unix.CLOCK_BOOTTIME, &now) != nil {
		return 0
	}
	return time.Duration(now.Nano()) - time.Duration(p.Start)*clockTick
}
