package instance

import "github.com/tanist-ha/tanist/postgres/instance/internal/process"

// startupProcess returns the pid of the process that replays WAL, or 0.
func startupProcess(r *process.Run, scope string) int { return r.ChildByTitle(scope, "startup") }
