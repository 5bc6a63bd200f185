package guard

import (
	"errors"
	"fmt"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// raisePriority gives a guard the lowest real-time priority. Among hundreds of busy backends an
// ordinary process waits for a second, and each backend that the guard signals competes with it.
// All threads need it: the one that acts may wait for the others in Go's scheduler.
func raisePriority(pid int) error {
	if err := checkPriorityAllowed(); err != nil {
		return err
	}
	attr := unix.SchedAttr{Policy: unix.SCHED_RR, Priority: 1}
	// A new thread inherits the priority of the one that starts it, which may not have it yet.
	for raised, again := map[string]bool{}, true; again; {
		threads, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
		if err != nil {
			return fmt.Errorf("list the guard's threads: %w", err)
		}
		again = false
		for _, thread := range threads {
			tid, err := strconv.Atoi(thread.Name())
			if err != nil || raised[thread.Name()] {
				continue
			}
			if err := unix.SchedSetAttr(tid, &attr, 0); err != nil && !errors.Is(err, unix.ESRCH) {
				return fmt.Errorf("ask for real-time priority: %w", err)
			}
			raised[thread.Name()], again = true, true
		}
	}
	return nil
}

// checkPriorityAllowed keeps an agent from asking for a priority that it cannot get. A filter of
// system calls may kill it for the attempt, as systemd's SystemCallFilter=~@resources does.
func checkPriorityAllowed() error {
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_RTPRIO, &limit); err != nil {
		return fmt.Errorf("read the limit of real-time priority: %w", err)
	}
	if limit.Cur > 0 {
		return nil
	}
	var sets [2]unix.CapUserData
	if err := unix.Capget(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &sets[0]); err != nil {
		return fmt.Errorf("read the capabilities: %w", err)
	}
	if sets[0].Effective&(1<<unix.CAP_SYS_NICE) == 0 {
		return errors.New("real-time priority is not allowed")
	}
	return nil
}

// PriorityError says why the last guard process that was started has no real-time priority. It is
// nil if it has. The node makes a finding of it if the ttl is short.
func (g *Guard) PriorityError() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.priorityError
}
