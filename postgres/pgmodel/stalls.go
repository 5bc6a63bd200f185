package pgmodel

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// What the real executor does about stalls, within the limits of its task.

// endStalledStop makes a stop immediate that still waits for a backend at its limit.
func (j *Job) endStalledStop(pid int) {
	s := j.s
	if limit := cmp.Or(j.task.StopTimeout, j.task.StallTimeout); limit > 0 && s.awaitsBackend {
		j.at(s.host.Now().Add(limit), func() {
			if s.awaitsBackend {
				s.killIfCurrent(pid)
			}
		})
	}
}

// awaitArchive continues a promotion when the archive answers, or when the caller skips it.
func (j *Job) awaitArchive(pid int) {
	s, goneOn := j.s, false
	goOn := func() {
		if !goneOn {
			goneOn = true
			j.completePromotion(pid)
		}
	}
	s.whenOver(&s.Faults.HungArchive, goOn)
	if limit := j.task.SkipArchiveAfter; limit > 0 {
		j.at(s.host.Now().Add(limit), func() {
			s.recovery.archiveSkippedAt = s.host.Now()
			goOn()
		})
	}
}

// archiveSkipTime is how long a task keeps ending restore_command.
const archiveSkipTime = 5 * time.Second

// waitsForArchive reports whether restore_command hangs, and nobody ends it.
func (s *Server) waitsForArchive() bool {
	return s.Faults.HungArchive && !s.recovery.withoutArchive &&
		!s.host.Now().Before(s.recovery.archiveSkippedAt.Add(archiveSkipTime))
}

// skipArchive lets a standby get past restore_command, if its upstream has the WAL that it needs.
func (j *Job) skipArchive() {
	j.after(10*time.Millisecond, 600*time.Millisecond, func() {
		up := j.source()
		if up == nil {
			j.fail(errors.New("no route to the upstream"))
			return
		}
		_, err := up.lineage()
		if err == nil && j.s.needsRemovedWAL(up, j.task) {
			err = fmt.Errorf("the upstream %w", postgres.ErrWALGone)
		}
		if err == nil {
			j.s.recovery.archiveSkippedAt = j.s.host.Now()
		}
		j.finish(postgres.Outcome{}, err)
	})
}

// observeRestore reports a restore_command that hangs. A real server does so only after a while.
func (s *Server) observeRestore(o *postgres.Observation) {
	if s.inRecovery && o.SQL.Receiver == nil && s.waitsForArchive() {
		o.Ails = append(o.Ails, postgres.Ailment{Kind: postgres.RestoreHangs, Cause: "it waits for restore_command"})
	}
}
