//go:build linux

package usage

import (
	"fmt"
	"os"
	"strconv"
	"strings"
)

// Machine is the time of all cores since the boot, in ticks.
type Machine struct {
	All, Idle float64
	Stolen    float64 // wanted by this machine, while the hypervisor ran other guests
}

// ReadMachine reads the kernel's counters.
func ReadMachine() (m Machine, err error) {
	text, err := os.ReadFile("/proc/stat")
	if err != nil {
		return m, err
	}
	const idle, ioWait, steal = 4, 5, 8 // columns of the first line; later ones repeat earlier ones
	for i, field := range strings.Fields(string(text))[1 : steal+1] {
		ticks, err := strconv.ParseFloat(field, 64)
		if err != nil {
			return m, fmt.Errorf("read /proc/stat: %w", err)
		}
		m.All += ticks
		switch i + 1 {
		case idle, ioWait:
			m.Idle += ticks
		case steal:
			m.Stolen = ticks
		}
	}
	return m, nil
}
