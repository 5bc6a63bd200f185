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

// PostgreSQL waits for restore_command without an end, also while it is being promoted: it looks
// into the archive for the last of the log, and for numbers of timelines that are taken. An archive
// that hangs, as an NFS does whose server is away, then keeps a cluster without a primary. Only a
// person can know that the archive has nothing that the standby lacks, so it is not ended here, but
// named.

// archiveWait is how long a promotion waits for one file before it says so. A distant archive takes
// a second or two.
const archiveWait = 3 * time.Second

// hungArchive watches the restore_command of a promotion.
type hungArchive struct {
	scope string // cluster_name
	log   *slog.Logger

	pid   int
	since time.Time
	told  bool
}

// look says which process the promotion of r waits for, once for each. Killed, it counts as a file
// that is not there (see outlive).
func (h *hungArchive) look(r *process.Run, now time.Time, phase func(postgres.Phase)) {
	pid := restoring(r, h.scope)
	if pid != h.pid {
		if h.told {
			phase(postgres.Phase{Name: postgres.PhaseProgress})
		}
		h.pid, h.since, h.told = pid, now, false
	}
	if pid == 0 || h.told || now.Sub(h.since) < archiveWait {
		return
	}
	h.told = true
	text := fmt.Sprintf("waiting for restore_command, process %d (hint: does the archive answer? If it has nothing that this member lacks: kill -9 %d)", pid, pid)
	h.log.Warn("the promotion is "+text, "event", "restore-command-hangs")
	phase(postgres.Phase{Name: postgres.PhaseProgress, Text: text})
}

// restoring finds the program that restore_command runs; 0: there is none.
func restoring(r *process.Run, scope string) int {
	if pid := startupProcess(r, scope); pid != 0 {
		for _, shell := range proc.Children(pid) {
			for _, program := range proc.Children(shell) {
				return program
			}
		}
	}
	return 0
}

// startupProcess finds the process that replays WAL; 0: there is none.
func startupProcess(r *process.Run, scope string) int { return childTitled(r, scope, "startup") }

// childTitled finds the postmaster's child of that kind; 0: there is none.
func childTitled(r *process.Run, scope, kind string) int {
	for _, pid := range proc.Children(r.ID.PID) {
		title := strings.TrimPrefix(strings.Join(proc.Arguments(pid), " "), "postgres: ")
		if strings.HasPrefix(strings.TrimPrefix(title, scope+": "), kind) {
			return pid
		}
	}
	return 0
}
