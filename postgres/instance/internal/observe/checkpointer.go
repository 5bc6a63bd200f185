package observe

import (
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
)

// No commit waits for a standby until the checkpointer has read synchronous_standby_names. Its wait
// event does not prove that: a process that was signalled and has not run since, as on a busy
// machine, still shows the event of an idle one. The kernel shows it as runnable or stopped. So it
// must be asleep before the query, and idle in it.

// checkpointer is what is known of that process.
type checkpointer struct {
	pid   int  // from the last query
	awake bool // it was runnable or stopped before the current query
}

// probe is called before a query. If /proc does not show the process, only the wait event counts.
func (c *checkpointer) probe(of postgres.Postmaster) {
	p, err := proc.Read(c.pid)
	c.awake = err == nil && p.Parent == of.PID && p.State != 'S'
}

// confirm records the pid from the query, and reports whether that process was asleep before it.
func (c *checkpointer) confirm(pid int) bool {
	probed := c.pid == pid
	c.pid = pid
	return probed && !c.awake
}
