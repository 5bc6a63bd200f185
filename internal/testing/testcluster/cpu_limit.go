//go:build linux

package testcluster

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
)

// LimitCPU gives the agents that start later, with their children, that percentage of one CPU, like
// systemd's CPUQuota. It needs root, and cannot be combined with FreezeHost.
func (n *Node) LimitCPU(percent int) (err error) {
	// By default a whole cgroup weighs as much as one process outside, and on a busy machine would
	// get far less than its quota. So it gets the weight of ten.
	root, file, weightFile, weight := "/sys/fs/cgroup/cpu", "cpu.cfs_quota_us", "cpu.shares", "10240"
	if _, err := os.Stat(filepath.Join(root, file)); err != nil { // cgroup v2
		root, file, weightFile, weight = "/sys/fs/cgroup", "cpu.max", "cpu.weight", "1000"
	}
	if n.cgroup, err = os.MkdirTemp(root, "tanist-"+n.Name+"-"); err == nil {
		quota := strconv.Itoa(percent * 1000) // microseconds per 100 ms
		err = errors.Join(n.writeCgroupFile(file, quota), n.writeCgroupFile(weightFile, weight))
	}
	if err != nil {
		return fmt.Errorf("limit the CPU of %s: %w (hint: this needs a writable cpu controller)", n.Name, err)
	}
	n.hasCPULimit = true
	return os.Chmod(n.cgroup, 0o755) // programs read their limit
}
