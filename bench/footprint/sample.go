//go:build linux

package footprint

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/procs"
)

// sample is one observation of the whole cluster.
type sample struct {
	at    time.Time
	nodes []nodeSample
}

// nodeSample is one observation of a node's agent.
type nodeSample struct {
	rss, pss     float64 // MB, of the agent
	guardPSS     float64 // MB, of the guard and its spare
	guardPrivate float64 // MB, the part of guardPSS that is not shared
	guardCount   int     // guard processes
	cpu          float64 // seconds since the agent's start, including the guards
	guardCPU     float64 // seconds, of the guards only
	requests     float64 // at the etcd member that serves this agent alone
	methods      map[string]float64
}

func (m *meter) sample(ctx context.Context, c *testcluster.Cluster) (sample, error) {
	s := sample{at: time.Now()}
	for i, n := range c.Nodes {
		var one nodeSample
		served, err := c.Store.Traffic(ctx, i)
		if err != nil {
			return s, err
		}
		one.requests, one.methods = served.Requests, served.ByMethod
		agent, err := readMemoryUsage(n.AgentPID())
		if err != nil {
			return s, err
		}
		one.rss, one.pss = agent["Rss"], agent["Pss"]
		state, err := procs.Stat(n.AgentPID())
		if err != nil {
			return s, err
		}
		one.cpu = float64(state.CPU) / 100
		for _, pid := range n.HelperProcesses() {
			state, errStat := procs.Stat(pid)
			sizes, errMemory := readMemoryUsage(pid)
			if errStat != nil || errMemory != nil {
				continue // a short-lived process that has ended
			}
			one.guardCPU += float64(state.CPU) / 100
			one.guardPSS += sizes["Pss"]
			one.guardPrivate += sizes["Private_Clean"] + sizes["Private_Dirty"]
			one.guardCount++
		}
		one.cpu += one.guardCPU
		s.nodes = append(s.nodes, one)
	}
	return s, nil
}

// readMemoryUsage reads /proc/PID/smaps_rollup, in megabytes.
func readMemoryUsage(pid int) (map[string]float64, error) {
	f, err := os.Open("/proc/" + strconv.Itoa(pid) + "/smaps_rollup")
	if err != nil {
		return nil, err
	}
	defer f.Close()
	sizes := map[string]float64{}
	lines := bufio.NewScanner(f)
	for lines.Scan() {
		name, rest, _ := strings.Cut(lines.Text(), ":")
		fields := strings.Fields(rest)
		if len(fields) != 2 || fields[1] != "kB" {
			continue
		}
		kb, err := strconv.ParseFloat(fields[0], 64)
		if err != nil {
			return nil, fmt.Errorf("read smaps_rollup of %d: %w", pid, err)
		}
		sizes[name] = kb * 1024 / 1e6
	}
	return sizes, lines.Err()
}
