//go:build linux

package testcluster

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
)

// LimitCPU gives the agents that start later, with their children, that percentage of one CPU, like
// systemd's CPUQuota. It needs root, and cannot be combined with FreezeHost.
func (n *Node) LimitCPU(percent int) (err error) {
	root, file := "/sys/fs/cgroup/cpu", "cpu.cfs_quota_us"
	if _, err := os.Stat(filepath.Join(root, file)); err != nil { // cgroup v2
		root, file = "/sys/fs/cgroup", "cpu.max"
	}
	if n.cgroup, err = os.MkdirTemp(root, "tanist-"+n.Name+"-"); err == nil {
		err = n.writeCgroupFile(file, strconv.Itoa(percent*1000)) // microseconds per 100 ms
	}
	if err != nil {
		return fmt.Errorf("limit the CPU of %s: %w (hint: this needs a writable cpu controller)", n.Name, err)
	}
	n.hasCPULimit = true
	return os.Chmod(n.cgroup, 0o755) // programs read their limit
}
