//go:build linux

package failover

import (
	"fmt"
	"io"
	"os"
)

// cpuTicks are the machine's counters of CPU time: what its programs got, and what they waited for
// because the hypervisor ran other guests.
type cpuTicks struct{ used, stolen int64 }

// readCPUTicks returns zeros if the kernel does not say.
func readCPUTicks() cpuTicks {
	text, _ := os.ReadFile("/proc/stat")
	var user, nice, system, idle, iowait, irq, softirq, steal int64
	_, _ = fmt.Sscanf(string(text), "cpu %d %d %d %d %d %d %d %d",
		&user, &nice, &system, &idle, &iowait, &irq, &softirq, &steal)
	return cpuTicks{used: user + nice + system + irq + softirq, stolen: steal}
}

// printStolen prints how much CPU time the hypervisor has withheld since from. A virtual machine
// can look idle and still be slow, which raises a ratio whose reference waits for a timer.
func printStolen(w io.Writer, from cpuTicks) {
	now := readCPUTicks()
	if used, stolen := now.used-from.used, now.stolen-from.stolen; stolen > 0 {
		fmt.Fprintf(w, "the hypervisor withheld %d %% of the CPU time that was needed\n", 100*stolen/(used+stolen))
	}
}
