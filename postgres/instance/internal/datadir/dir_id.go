package datadir

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"os"
	"sync"

	"golang.org/x/sys/unix"
)

// bootID is random for each boot of the kernel. Nothing on a disk tells a machine from its clone.
var bootID = sync.OnceValues(func() ([]byte, error) { return os.ReadFile("/proc/sys/kernel/random/boot_id") })

// CheckBootID says why ID cannot tell this machine from its clones. It returns nil if it can.
func CheckBootID() error {
	_, err := bootID()
	return err
}

// ID identifies the data directory on this machine, until the next boot. It survives the restart of
// an agent or of its container. A copy has another, also in a clone of the whole machine.
func (d *Dir) ID() (string, error) {
	var s unix.Stat_t
	if err := unix.Stat(d.Path, &s); err != nil {
		return "", fmt.Errorf("inspect %s: %w", d.Path, err)
	}
	boot, _ := bootID() // see CheckBootID
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %d %d", boot, s.Dev, s.Ino))
	return hex.EncodeToString(sum[:8]), nil
}
