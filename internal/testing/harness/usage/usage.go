//go:build linux

// Package usage measures the memory and the CPU time of a node's agent, which may be Patroni.
package usage

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/procs"
)

// Usage is what some processes use. Memory is in MB.
type Usage struct {
	Processes int
	RSS, PSS  float64
	Private   float64       // the part of RSS that no other process maps
	Anonymous float64       // the part of RSS that is in no file, so the kernel cannot drop it
	CPU       time.Duration // since their start, with the programs that they have run
}

// Node is what an agent uses, without PostgreSQL.
type Node struct {
	Agent   Usage
	Helpers Usage // the guard and its spare, or Patroni's helper process
}

// Resident is the memory of the agent and its helpers on a host of their own, in MB. Unlike PSS, it
// does not shrink when other agents on the machine run the same program.
func (n Node) Resident() float64 { return n.Agent.RSS + n.Helpers.Private }

// Anonymous is the part of Resident that is in no file.
func (n Node) Anonymous() float64 { return n.Agent.Anonymous + n.Helpers.Anonymous }

// CPU is the CPU time of the agent and its helpers.
func (n Node) CPU() time.Duration { return n.Agent.CPU + n.Helpers.CPU }

// Read measures the agent of n.
func Read(n *testcluster.Node) (Node, error) {
	var u Node
	if err := u.Agent.add(n.AgentPID()); err != nil {
		return u, fmt.Errorf("measure the agent of %s: %w", n.Name, err)
	}
	for _, pid := range n.HelperProcesses() {
		_ = u.Helpers.add(pid) // it fails for a short-lived process that has ended
	}
	return u, nil
}

// OfProcess returns the CPU time of any process, and the peak of its resident memory in MB.
func OfProcess(pid int) (cpu time.Duration, peak float64, err error) {
	if cpu, err = cpuTime(pid); err != nil {
		return 0, 0, err
	}
	sizes, err := memory(pid, "status")
	return cpu, sizes["VmHWM"], err
}

// add adds one process, or nothing if it fails.
func (u *Usage) add(pid int) error {
	cpu, err := cpuTime(pid)
	if err != nil {
		return err
	}
	sizes, err := memory(pid, "smaps_rollup")
	if err != nil {
		return err
	}
	u.Processes++
	u.CPU += cpu
	u.RSS += sizes["Rss"]
	u.PSS += sizes["Pss"]
	u.Private += sizes["Private_Clean"] + sizes["Private_Dirty"]
	u.Anonymous += sizes["Anonymous"]
	return nil
}

// cpuTime reads the CPU clock of a process. /proc counts in steps of 10 ms, which is half of what
// an idle agent uses in a minute, so it serves only for the children.
func cpuTime(pid int) (time.Duration, error) {
	state, err := procs.Stat(pid)
	if err != nil {
		return 0, err
	}
	var own unix.Timespec
	if err := unix.ClockGettime(int32(^pid<<3|2), &own); err != nil { // as clock_getcpuclockid(3)
		return 0, fmt.Errorf("read the CPU clock of process %d: %w", pid, err)
	}
	return time.Duration(own.Nano()) + time.Duration(state.Reaped)*10*time.Millisecond, nil
}

// memory reads the sizes in a file of /proc/PID, in MB.
func memory(pid int, file string) (map[string]float64, error) {
	text, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/" + file)
	if err != nil {
		return nil, err
	}
	sizes := map[string]float64{}
	for line := range strings.Lines(string(text)) {
		name, rest, _ := strings.Cut(line, ":")
		fields := strings.Fields(rest)
		if len(fields) != 2 || fields[1] != "kB" {
			continue
		}
		kb, err := strconv.ParseFloat(fields[0], 64)
		if err != nil {
			return nil, fmt.Errorf("read %s of %d: %w", file, pid, err)
		}
		sizes[name] = kb * 1024 / 1e6
	}
	return sizes, nil
}
