package instance

import (
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
	"github.com/tanist-ha/tanist/postgres/instance/internal/process"
)

// PostgreSQL waits for restore_command without a timeout, even during a promotion, when it searches
// the archive for the last WAL and for timeline numbers in use. A hung archive, such as an NFS
// mount whose server is down, then leaves the cluster without a primary. Only an operator can know
// that the archive has nothing that the standby lacks. So the agent reports the command and does
// not kill it.

// restoreWarningDelay is how long a promotion waits for one file before it reports the wait. A
// remote archive takes a second or two.
const restoreWarningDelay = 3 * time.Second

// restoreWatcher watches the restore_command of a promotion.
type restoreWatcher struct {
	scope string // cluster_name
	log   *slog.Logger

	pid        int
	since      time.Time
	isReported bool
}

// check reports which process the promotion of r waits for, once for each process. If that process
// is killed, PostgreSQL treats the file as missing (see how package conf wraps restore_command).
func (h *restoreWatcher) check(r *process.Run, now time.Time, phase func(postgres.Phase)) {
	pid := restoreCommandPID(r, h.scope)
	if pid != h.pid {
		if h.isReported {
			phase(postgres.Phase{Name: postgres.PhaseProgress})
		}
		h.pid, h.since, h.isReported = pid, now, false
	}
	if pid == 0 || h.isReported || now.Sub(h.since) < restoreWarningDelay {
		return
	}
	h.isReported = true
	text := fmt.Sprintf("waiting for restore_command, process %d "+
		"(hint: does the archive answer? If it has nothing that this member lacks: kill -9 %d)", pid, pid)
	h.log.Warn("the promotion is "+text, "event", "restore-command-hangs")
	phase(postgres.Phase{Name: postgres.PhaseProgress, Text: text})
}

// restoreCommandPID returns the pid of the program that restore_command runs, or 0.
func restoreCommandPID(r *process.Run, scope string) int {
	if pid := startupProcess(r, scope); pid != 0 {
		for _, shell := range proc.Children(pid) {
			for _, program := range proc.Children(shell) {
				return program
			}
		}
	}
	return 0
}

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
