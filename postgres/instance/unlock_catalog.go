package instance

import (
	"fmt"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/postgres/instance/internal/observe"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
)

// unlockCatalog carries out TaskUnlockCatalog.
func (i *Instance) unlockCatalog() error {
	for _, c := range i.observer.LockingCommits() {
		if err := i.endCommit(c); err != nil && c.StillWaits() {
			return fmt.Errorf("terminate session %d: %w", c.PID, err)
		}
	}
	return nil
}

// endCommit terminates the session. A cancelled commit would be reported as successful.
func (i *Instance) endCommit(c observe.WaitingCommit) error {
	backend, err := proc.Open(c.PID)
	if err != nil {
		return err
	}
	defer backend.Close()
	if !c.StillWaits() {
		return nil
	}
	if err := backend.Signal(unix.SIGTERM); err != nil {
		return err
	}
	i.log.Warn("terminated a session that may lock a system catalog while a commit waits for a standby "+
		"(hint: run its command again)", "pid", c.PID, "session", c.Title, "event", "sessions-ended")
	return nil
}
