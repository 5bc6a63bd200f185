package guard

import (
	"bytes"
	"fmt"
	"os"
	"strconv"

	"github.com/tanist-ha/tanist/postgres"
)

// startTime is the start time of pid, in clock ticks since boot.
func startTime(pid int) (uint64, error) {
	start, _, err := readProcStat(pid)
	return start, err
}

// processOf is the process that a thread belongs to.
func processOf(thread string) (pid int, err error) {
	tid, err := strconv.Atoi(thread)
	if err != nil {
		return 0, err
	}
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", tid))
	if err != nil {
		return 0, err
	}
	_, rest, _ := bytes.Cut(status, []byte("\nTgid:\t"))
	line, _, _ := bytes.Cut(rest, []byte("\n"))
	return strconv.Atoi(string(line))
}

// readProcStat reads the start time and the state of a process (proc_pid_stat(5)).
func readProcStat(pid int) (start uint64, state byte, err error) {
	raw, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0, 0, err
	}
	// The name in parentheses may contain any character.
	fields := bytes.Fields(raw[bytes.LastIndexByte(raw, ')')+1:])
	if len(fields) < 20 {
		return 0, 0, fmt.Errorf("read /proc/%d/stat: too short", pid)
	}
	start, err = strconv.ParseUint(string(fields[19]), 10, 64)
	return start, fields[0][0], err
}

// isRunning reports whether p exists and is not a zombie.
func isRunning(p postgres.Postmaster) bool {
	start, state, err := readProcStat(p.PID)
	return err == nil && start == p.Start && state != 'Z' && state != 'X'
}
