package pgmodel

import (
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// Timing of a stop, as in the real executor.
const (
	hungClientGracePeriod = 500 * time.Millisecond // grace period for a client that does not read
	archiveStep           = time.Second            // longest duration of one attempt to archive
)

// PartingTime is how long WAL senders that are not waited for may run after the last checkpoint.
const PartingTime = time.Second

func (j *Job) stop() {
	s, pid, deadline := j.s, j.s.pid, j.task.By
	if pid == 0 {
		s.Sweep()
		j.after(time.Millisecond, 10*time.Millisecond, func() { j.done(s.readEnd()) })
		return
	}
	if s.BeingKilled() {
		j.onPostmasterExit(func() { j.done(postgres.Outcome{}) })
		j.after(unkillableTimeout, unkillableTimeout, func() { j.fail(errUnkillable) })
		return
	}
	if once := 1; j.task.Leftovers && j.injectFailure(&once, 10*time.Millisecond, "a server was started meanwhile") {
		return
	}
	if s.Faults.Hang && s.Faults.Stops > 0 && !deadline.IsZero() && j.task.Stop != postgres.StopImmediate {
		s.Faults.Stops--
		j.caller.At(deadline, func() { s.killIfCurrent(pid); j.done(postgres.Outcome{}) })
		return
	}
	if deadline.IsZero() && j.injectFailure(&s.Faults.Stops, 2*time.Second, "the server does not stop") {
		j.onPostmasterExit(func() { j.done(s.readEnd()) }) // something else has stopped it
		return
	}
	if j.task.Stop == postgres.StopImmediate {
		j.after(5*time.Millisecond, 50*time.Millisecond, func() { s.Kill(); j.done(postgres.Outcome{}) })
		return
	}
	if !deadline.IsZero() {
		j.caller.At(deadline, func() {
			if s.pid == pid {
				s.Kill()
				j.done(postgres.Outcome{})
			}
		})
	}
	s.primaryLost = j.task.PrimaryLost
	j.signal(pid)
}

// readEnd describes how a server that is down has ended.
func (s *Server) readEnd() postgres.Outcome {
	if s.pid == 0 && s.state == postgres.ControlShutDown {
		return postgres.Outcome{Clean: true, End: s.walEnd()}
	}
	return postgres.Outcome{Crash: s.readCrash()}
}

// readCrash describes a crashed primary. It is nil for any other server.
func (s *Server) readCrash() *postgres.Crash {
	wasPrimary := s.state == postgres.ControlInProduction || s.state == postgres.ControlShuttingDown
	if s.pid != 0 || !wasPrimary || s.tl != s.controlTL || s.backup != nil {
		return nil
	}
	// The model has whole records only. Every other busy server claims to have begun one more.
	unfinished := s.hasUnflushed() && s.unflushed%2 == 0
	return &postgres.Crash{End: s.Position(), Unfinished: unfinished, Replay: s.Faults.Redo}
}

// signal tells the postmaster to stop, after the user's script.
func (j *Job) signal(pid int) {
	least := time.Millisecond
	if j.task.By.IsZero() {
		least += j.s.Faults.BeforeStop / 4
	}
	j.after(least, 4*least, func() { j.awaitRouters(func() { j.onSignalled(pid) }) })
}

// awaitRouters runs next after the drain, if the task has one and the caller has routers.
func (j *Job) awaitRouters(next func()) {
	if c, ok := j.caller.(interface{ Drain(next func()) }); ok && j.task.Drain {
		c.Drain(next)
		return
	}
	next()
}

// onSignalled disconnects the clients. The rest of the stop happens even if the caller dies.
func (j *Job) onSignalled(pid int) {
	s := j.s
	switch {
	case j.isDone:
		return
	case s.pid != pid:
		j.done(s.readEnd()) // it died before the signal
		return
	case !s.ready && !s.isUnopened:
		s.Kill() // a server that starts ends at once
		j.done(postgres.Outcome{})
		return
	}
	s.stopping, j.cancel = true, nil
	j.caller.Reached(postgres.Phase{Name: postgres.PhaseSignalled})
	var ended postgres.Outcome
	j.onPostmasterExit(func() {
		if !ended.Clean { // it has crashed, or an earlier signal has shut it down
			ended = s.readEnd()
		}
		j.done(ended)
	})
	j.releaseHungClients()
	s.lastCheckpoint(func() {
		if s.Faults.DiskFull && !s.inRecovery { // the checkpoint panics
			s.Kill()
			return
		}
		ended = postgres.Outcome{Clean: true, End: s.shutDown()}
		j.drain(pid, ended.End)
	})
	j.endStalledStop(pid)
}

// lastCheckpoint calls done when the shutdown checkpoint is due to end, unless the server has died.
// pg_control of a primary says "shutting down" meanwhile.
func (s *Server) lastCheckpoint(done func()) {
	pid := s.pid
	// No backend is left if an earlier stop has written that checkpoint.
	if s.awaitsBackend = s.Faults.StuckBackend && !s.Parting(); s.awaitsBackend {
		s.whenOver(&s.Faults.StuckBackend, func() { s.lastCheckpoint(done) })
		return
	}
	if s.state == postgres.ControlInProduction && !s.inRecovery && !s.Faults.HungClient {
		s.state = postgres.ControlShuttingDown
	}
	takes := s.host.Between(20*time.Millisecond, 400*time.Millisecond) + s.Faults.Slow + s.Faults.LastCheckpoint
	s.host.Later(takes, s.afterHungClient(pid, func() {
		if s.pid == pid {
			s.whenOver(&s.Faults.HungDisk, func() {
				if !s.BeingKilled() {
					done()
				}
			})
		}
	}))
}

// drain is what follows the last checkpoint. A caller who cancels now ends it, after the time that
// WAL senders are given.
func (j *Job) drain(pid int, end postgres.LSN) {
	s := j.s
	j.caller.Reached(postgres.Phase{Name: postgres.PhaseShutDown, LSN: end})
	j.cancel = func() { j.caller.At(s.host.Now().Add(PartingTime), func() { s.killIfCurrent(pid) }) }
	s.host.Later(s.host.Between(5*time.Millisecond, 300*time.Millisecond), func() {
		if s.pid == pid {
			s.drain()
			s.exitAfterArchiving(pid)
		}
	})
}

// afterHungClient wraps f so that it waits while a hung client blocks the shutdown checkpoint of
// that postmaster. The checkpoint of one that has died must not take the place of its successor's.
func (s *Server) afterHungClient(pid int, f func()) func() {
	return func() {
		if s.Faults.HungClient && s.pid == pid {
			s.blockedCheckpoint = f
			return
		}
		f()
	}
}

// Release ends the WAL sender of the client that does not read.
func (s *Server) Release() {
	if f := s.blockedCheckpoint; f != nil {
		s.blockedCheckpoint = nil
		f()
	}
}

// releaseHungClients ends hung clients as the executor does. It repeats while the caller lives,
// until the server is down.
func (j *Job) releaseHungClients() {
	if j.task.Patience == 0 {
		return
	}
	j.at(j.s.host.Now().Add(hungClientGracePeriod), func() {
		j.s.Release()
		j.releaseHungClients()
	})
}

// exitAfterArchiving lets the archiver of a server that has shut down finish, and then ends the
// postmaster.
func (s *Server) exitAfterArchiving(pid int) {
	s.isArchiving, s.backlogEnds = s.Faults.Backlog > 0, s.host.Now().Add(s.Faults.Backlog)
	s.host.Later(s.Faults.Backlog, func() { s.killIfCurrent(pid) })
}

// killIfCurrent ends the postmaster if it is still the same.
func (s *Server) killIfCurrent(pid int) {
	if s.pid == pid {
		s.Kill()
	}
}

// archive hands what a stopped server has left to the archive.
func (j *Job) archive() {
	s := j.s
	s.archiveAttempted = true
	step := min(s.unarchived, archiveStep)
	j.after(step, step+10*time.Millisecond, func() {
		if s.unarchived -= step; s.unarchived > 0 {
			j.archive()
			return
		}
		s.unarchived = 0
		j.done(postgres.Outcome{})
	})
}

// checkArchiveAttempted checks that the caller has tried to archive a primary's remaining WAL
// before an action that may lose it.
func (j *Job) checkArchiveAttempted(lost bool, how string) {
	s := j.s
	c, canExcuse := j.caller.(interface{ MayLeaveUnarchived() bool })
	if lost && s.unarchived > 0 && !s.archiveAttempted && !(canExcuse && c.MayLeaveUnarchived()) {
		s.set.Broken("%s is %s, and nobody has tried to archive what it had left", s.host.Name(), how)
	}
	if lost {
		s.unarchived = 0
	}
}
