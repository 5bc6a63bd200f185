package patroni

import (
	"errors"
	_ "time/tzdata" // for the backup schedule, on hosts without the database

	"github.com/tanist-ha/tanist/ha/guard"
	"github.com/tanist-ha/tanist/internal/dns"
	"github.com/tanist-ha/tanist/internal/hinted"
	"github.com/tanist-ha/tanist/internal/pid1"
)

// Main prepares the process as the command tanist does. Make it the first call in main.
//
//   - It calls [guard.Main], and so does not return in the guard.
//   - It replaces net.DefaultResolver with one that stays fast while a name server is down.
//   - As PID 1 of a container, it runs the program again as a child. It then only forwards signals,
//     reaps orphans, and shuts down a server that the stopped child has left running.
//   - It reaps the child processes that are left from before a tanistctl reexec.
func Main() {
	dns.SetDefault()
	guard.Main()
	pid1.Enter()
	reapInheritedChildren()
}

// refuseRoot fails before the agent creates files that the user postgres could not use.
func refuseRoot(uid int, dataDir string) error {
	if uid != 0 {
		return nil
	}
	return hinted.Wrap(errors.New("PostgreSQL refuses to run as root, and so does its agent"),
		"start it as the user that owns "+dataDir+", on most systems postgres")
}
