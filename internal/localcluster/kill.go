package localcluster

import (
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

// Kill ends all processes of the host at once, as if it had lost its power.
func (h *Host) Kill() error {
	h.IsDown = true
	var victims []int
	if h.isRunning() { // otherwise its pid may belong to another process
		victims = freeze(h.PID)
	}
	// An earlier agent may have started the server.
	victims = append(victims, h.serverPIDs()...)
	var errs []error
	for _, pid := range victims {
		if err := syscall.Kill(pid, syscall.SIGKILL); err != nil && !errors.Is(err, syscall.ESRCH) {
			errs = append(errs, fmt.Errorf("kill process %d of %s: %w", pid, h.Name, err))
		}
	}
	// Until they have exited, they hold their ports and may create files.
	for end := time.Now().Add(stopTimeout); h.isRunning() || slices.ContainsFunc(victims, isAlive); {
		if time.Now().After(end) {
			return errors.Join(append(errs, fmt.Errorf("the killed processes of %s do not exit", h.Name))...)
		}
		time.Sleep(10 * time.Millisecond)
	}
	return errors.Join(errs...)
}

// freeze stops a process and its descendants, so that they start no others, and lists them.
func freeze(pid int) []int {
	_ = syscall.Kill(pid, syscall.SIGSTOP) // it may have ended
	all := []int{pid}
	for _, child := range children(pid) {
		all = append(all, freeze(child)...)
	}
	return all
}

// isAlive is false for a zombie, which nobody may reap in a container.
func isAlive(pid int) bool {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	return err == nil && !strings.Contains(string(status), "\nState:\tZ")
}

// children lists the processes that a process has started.
func children(pid int) (pids []int) {
	lists, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", pid)) // the pattern is well formed
	for _, list := range lists {
		raw, err := os.ReadFile(list)
		if err != nil {
			continue
		}
		for field := range strings.FieldsSeq(string(raw)) {
			if pid, err := strconv.Atoi(field); err == nil {
				pids = append(pids, pid)
			}
		}
	}
	return pids
}

// serverPIDs lists the processes of PostgreSQL, the postmaster first: those that work in the data
// directory.
func (h *Host) serverPIDs() []int {
	data := h.DataDir()
	entries, err := os.ReadDir("/proc")
	if err != nil {
		return nil
	}
	var pids []int
	for _, e := range entries {
		pid, err := strconv.Atoi(e.Name())
		if err != nil {
			continue
		}
		cwd, err := os.Readlink(filepath.Join("/proc", e.Name(), "cwd"))
		if err == nil && (cwd == data || strings.HasPrefix(cwd, data+"/")) {
			pids = append(pids, pid)
		}
	}
	return pids
}
