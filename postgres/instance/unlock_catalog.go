package instance

import (
	"fmt"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
)

// unlockCatalog carries out TaskUnlockCatalog. It terminates the session, because a cancelled
// commit would be reported as successful.
func (i *Instance) unlockCatalog() error {
	c, isProven := i.observer.LockingCommit()
	if !isProven {
		return nil
	}
	backend, err := proc.Open(c.PID)
	if err == nil {
		defer backend.Close()
	}
	if !c.StillWaits() {
		return nil
	}
	if err == nil {
		err = backend.Signal(unix.SIGTERM)
	}
	if err != nil {
		return fmt.Errorf("terminate session %d: %w", c.PID, err)
	}
	i.log.Warn("terminated a session that may lock a system catalog: its command waits while a standby is missing, "+
		"and the agent has had no answer for 10 s (hint: run the command again)",
		"pid", c.PID, "session", c.Title, "event", "sessions-ended")
	return nil
}
