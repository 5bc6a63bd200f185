package process

import (
	"fmt"
	"slices"

	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
)

// isUpgradeServer reports whether a postmaster is the private server of pg_upgrade, which starts it
// in binary upgrade mode. The agent must not adopt, reload or kill it.
func isUpgradeServer(pid int) bool { return slices.Contains(proc.Arguments(pid), "-b") }

func upgradeError(pid int) error {
	return fmt.Errorf("pg_upgrade uses the data directory: its server is process %d", pid)
}

// Upgrading fails while a server of pg_upgrade runs on the data directory.
func (k *Supervisor) Upgrading() error {
	if f, err := k.ReadPidFile(); err == nil && f != nil && isUpgradeServer(f.pid) && k.IsServerProcess(f.pid) {
		return upgradeError(f.pid)
	}
	return nil
}
