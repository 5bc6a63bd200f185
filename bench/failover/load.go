//go:build linux

package failover

import (
	"fmt"
	"io"
	"runtime"
	"syscall"
	"time"

	"github.com/tanist-ha/tanist/bench/internal/stats"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/procs"
)

// share is how much of the machine the benchmark may take: what it takes, nobody else has, and its
// figures say less about the cluster.
const share = 0.2

// meter measures the processor time of the clients, with what servers, agents and the store do
// meanwhile.
type meter struct {
	b    *bench
	from time.Time
	used time.Duration
}

func (b *bench) meter() meter { return meter{b, time.Now(), b.processorTime()} }

// load is the part of the machine that was taken since the meter was made.
func (m meter) load() float64 {
	used, wall := m.b.processorTime()-m.used, time.Since(m.from)
	return float64(used) / float64(wall) / float64(runtime.NumCPU())
}

// processorTime of this process and of everything that runs in the cluster's folder, with what has
// ended there.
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

// printLoad says what the benchmark took.
func printLoad(w io.Writer, results map[string][]result) {
	var loads []float64
	for _, all := range results {
		for _, r := range of(all, present) {
			loads = append(loads, r.Load)
		}
	}
	if len(loads) == 0 {
		return
	}
	load, goal := stats.Median(loads), ""
	if load > share {
		goal = fmt.Sprintf(" (MISSED: less than %.0f %%)", 100*share)
	}
	fmt.Fprintf(w, "\nclients, and what a healthy cluster does for them: %.0f %% of the machine%s\n", 100*load, goal)
}
