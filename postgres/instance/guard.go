package instance

import (
	"context"

	"github.com/tanist-ha/tanist/postgres"
)

// Launcher puts a guard between the agent and a server that may become writable: the guard knows
// the server's process before that process is PostgreSQL. ha/guard implements it.
type Launcher interface {
	// Command returns the program to run in the place of argv, and its arguments, from argv[0] on.
	// That program waits for one byte on file descriptor 3 and then becomes argv (execve: the same
	// process, without descriptor 3). At the end of file it exits instead: the process that would
	// have sent the byte is gone.
	Command(argv []string) (path string, args []string)
	// Attach returns when the guard holds the process pid. A server must not be released before
	// that.
	Attach(ctx context.Context, pid int) error
}

// Witness is a Launcher that is notified of each server that was started without it, as a standby.
// No other guard holds that server, so there is no need to search for one at promotion. ha/guard
// implements it.
type Witness interface {
	Started(p postgres.Postmaster)
}

// GuardedBy makes fence the Launcher, if it is one and Config names none. It must not be called
// while a task runs.
func (i *Instance) GuardedBy(fence any) {
	if l, ok := fence.(Launcher); ok && i.cfg.Launcher == nil {
		i.cfg.Launcher = l
	}
}
