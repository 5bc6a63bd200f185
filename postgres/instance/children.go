package instance

import (
	"strings"

	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
	"github.com/tanist-ha/tanist/postgres/instance/internal/process"
)

// startupProcess returns the pid of the process that replays WAL, or 0.
func startupProcess(r *process.Run, scope string) int { return findChildByTitle(r, scope, "startup") }

// findChildByTitle returns the pid of the postmaster's child whose title starts with kind, or 0.
func findChildByTitle(r *process.Run, scope, kind string) int {
	for _, pid := range proc.Children(r.ID.PID) {
		title := strings.TrimPrefix(strings.Join(proc.Arguments(pid), " "), "postgres: ")
		if strings.HasPrefix(strings.TrimPrefix(title, scope+": "), kind) {
			return pid
		}
	}
	return 0
}
