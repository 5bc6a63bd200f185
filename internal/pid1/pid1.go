// Package pid1 does the duties of the first process of a container.
package pid1

import (
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"syscall"
)

// Enter returns unless this process is pid 1. Then it runs the same command as a child, and exits
// with it.
func Enter() {
	if os.Getpid() != 1 {
		return
	}
	self, err := os.Executable()
	if err != nil {
		self = "/proc/self/exe" // works, but tools show it by that name
	}
	os.Exit(runAsInit(self, os.Args))
}

// runAsInit acts as pid 1 of a container, with program (the agent) as its child. It forwards
// signals, reaps orphans, and returns the agent's exit code when that exits. (The agent cannot reap
// orphans itself: that would also consume the exit codes of its own children.)
func runAsInit(program string, args []string) int {
	signals := make(chan os.Signal, 64)
	signal.Notify(signals, syscall.SIGCHLD, syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP, syscall.SIGQUIT,
		syscall.SIGUSR1, syscall.SIGUSR2)
	agent, err := syscall.ForkExec(program, args, &syscall.ProcAttr{
		Env: os.Environ(), Files: []uintptr{0, 1, 2},
	})
	if err != nil {
		fmt.Fprintln(os.Stderr, "tanist: start the agent:", err)
		return 1
	}
	stopRequests := 0
	for s := range signals {
		if isStopSignal(s) {
			stopRequests++
		}
		if s != syscall.SIGCHLD {
			// If the agent has just exited, its SIGCHLD is next in the channel.
			_ = syscall.Kill(agent, s.(syscall.Signal))
			continue
		}
		if code, ended := reap(agent); ended {
			if stopRequests == 1 { // a second one asks for an immediate exit
				stopOrphanedServers(signals)
			}
			return code
		}
	}
	return 1 // not reached: the channel is never closed
}

func isStopSignal(s os.Signal) bool { return s == syscall.SIGTERM || s == syscall.SIGINT }

// stopOrphanedServers shuts down the servers that the agent has left running, as it does in
// maintenance mode: the kernel kills them when pid 1 exits. Only another stop signal, or the
// container runtime's timeout, ends the wait early.
func stopOrphanedServers(signals <-chan os.Signal) {
	signal.Ignore(syscall.SIGPIPE) // the reader of the log may be gone
	servers := orphanedPostmasters()
	for _, pid := range servers {
		_ = syscall.Kill(pid, syscall.SIGINT) // a fast shutdown; the pid is ours until we reap it
		fmt.Fprintf(os.Stderr, "tanist: shutting down PostgreSQL (pid %d), which cannot outlive the container\n", pid)
	}
	for slices.ContainsFunc(servers, isRunningChild) {
		if isStopSignal(<-signals) {
			return
		}
	}
}

// orphanedPostmasters returns the children that the postmaster.pid of their working directory
// names.
func orphanedPostmasters() (pids []int) {
	entries, err := os.ReadDir("/proc")
	if err != nil {
		fmt.Fprintln(os.Stderr, "tanist: look for a running PostgreSQL server:", err)
	}
	for _, e := range entries {
		pid, err := strconv.Atoi(e.Name())
		if err != nil || !isRunningChild(pid) {
			continue
		}
		lock, _ := os.ReadFile("/proc/" + e.Name() + "/cwd/postmaster.pid") // other programs have none
		if strings.HasPrefix(string(lock), e.Name()+"\n") {
			pids = append(pids, pid)
		}
	}
	return pids
}

// isRunningChild reports whether pid is a child that has not exited. It reaps one that has.
func isRunningChild(pid int) bool {
	exited, err := syscall.Wait4(pid, nil, syscall.WNOHANG, nil)
	return err == nil && exited == 0
}

// reap waits for every child that has ended. If the agent is among them, ended is true and code its
// exit code.
func reap(agent int) (code int, ended bool) {
	for {
		var status syscall.WaitStatus
		pid, err := syscall.Wait4(-1, &status, syscall.WNOHANG, nil)
		switch {
		case errors.Is(err, syscall.EINTR):
			continue
		case err != nil || pid <= 0:
			return code, ended
		case pid == agent && status.Signaled():
			code, ended = 128+int(status.Signal()), true
		case pid == agent:
			code, ended = status.ExitStatus(), true
		}
	}
}
