//go:build linux

package failover

import (
	"fmt"
	"io"
	"runtime"
	"syscall"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness/stats"
	"github.com/tanist-ha/tanist/internal/testing/harness/usage"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/procs"
)

// maxCPUShare is the share of the machine that the benchmark may use. The more it uses, the less
// its figures say about the cluster.
const maxCPUShare = 0.2

// cpuMeter measures the CPU time of the clients, servers, agents and store.
type cpuMeter struct {
	b    *bench
	from time.Time
	used time.Duration
}

func (b *bench) startCPUMeter() cpuMeter { return cpuMeter{b, time.Now(), b.processorTime()} }

// load returns the share of the machine that was used since the meter was created.
func (m cpuMeter) load() float64 {
	used, wall := m.b.processorTime()-m.used, time.Since(m.from)
	return float64(used) / float64(wall) / float64(runtime.NumCPU())
}

// processorTime returns the CPU time of this process and of all processes in the cluster's folder,
// including their reaped children.
func (b *bench) processorTime() time.Duration {
	var own syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &own)
	used := time.Duration(own.Utime.Nano() + own.Stime.Nano())
	for _, pid := range procs.Find(procs.InDir(b.c.Dir)) {
		if s, err := procs.Stat(pid); err == nil {
			used += time.Duration(s.CPU+s.Reaped) * 10 * time.Millisecond
		}
	}
	return used
}

// printLoad prints the share of the machine that the benchmark used.
func printLoad(w io.Writer, results map[string][]result) {
	var loads []float64
	for _, all := range results {
		for _, r := range resultsOfSide(all, sideCurrent) {
			loads = append(loads, r.Load)
		}
	}
	if len(loads) == 0 {
		return
	}
	load, goal := stats.Median(loads), ""
	if load > maxCPUShare {
		goal = fmt.Sprintf(" (MISSED: less than %.0f %%)", 100*maxCPUShare)
	}
	fmt.Fprintf(w, "\nclients, and what a healthy cluster does for them: %.0f %% of the machine%s\n", 100*load, goal)
}

// printStolen prints how much CPU time the hypervisor has withheld since from. A virtual machine
// can look idle and still be slow, which raises a ratio whose reference waits for a timer.
func printStolen(w io.Writer, from usage.Machine) {
	now, err := usage.ReadMachine()
	needed, stolen := now.All-now.Idle-(from.All-from.Idle), now.Stolen-from.Stolen
	if err != nil {
		fmt.Fprintln(w, "the CPU time that the hypervisor withheld is unknown:", err)
	} else if stolen > 0 {
		fmt.Fprintf(w, "the hypervisor withheld %d %% of the CPU time that was needed\n", int(100*stolen/needed))
	}
}
